import type { ApiService } from "@/src/client/api_types.ts";
import { addListFlags } from "../list_flags.ts";
import { filtersText } from "@/src/client/query.ts";
import { renderSchedules } from "../render/runs.ts";
import { defineVerb } from "../verb.ts";
import { show } from "../show.ts";

const HOW_TO_ADD = `"fleet schedule --help" says how to schedule a job, and where the schedules of
backups and updates are.`;

export const verb = defineVerb({
  define: (command) =>
    addListFlags(command).examples(
      "fleet schedule ls",
      "fleet schedule ls --format '{{.Name}} {{.Result}}'",
    ),
  async run({ client, env, warn }, _args, flags) {
    const query = { filters: filtersText(flags.filter) };
    const services = await client.get<ApiService[]>("/services", { query });
    show(env, renderSchedules(services, env.now(), flags));
    const hasJobs = services.some(({ Schedule }) => Schedule?.Expression);
    if (!hasJobs && !flags.quiet && !flags.format && !flags.filter?.length) warn(HOW_TO_ADD);
  },
});
