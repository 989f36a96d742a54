import type { ApiService } from "@/src/client/api_types.ts";
import { addListFlags } from "../list_flags.ts";
import { filtersText } from "@/src/client/query.ts";
import { renderServices } from "../render/services.ts";
import { listUsage } from "../usage.ts";
import { defineVerb } from "../verb.ts";
import { show } from "../show.ts";

export const verb = defineVerb({
  define: (command) =>
    addListFlags(command).examples(
      "fleet service ls --filter mode=global",
      "fleet service ls --format 'table {{.Name}}\\t{{.Replicas}}'",
    ),
  async run({ client, env }, _args, flags) {
    const services = await client.get<ApiService[]>("/services", {
      query: { filters: filtersText(flags.filter), status: flags.quiet ? undefined : true },
    });
    const usage = await listUsage({ client, env }, flags, "services");
    show(env, renderServices(services, flags, usage));
  },
});
