import { ApiError } from "@/src/client/client.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import { EXIT } from "../exit_codes.ts";
import { renderRuns } from "../render/runs.ts";
import { addPsFlags, printTasks } from "../tasks.ts";
import { defineVerb } from "../verb.ts";
import { getService } from "./shared.ts";
import { show } from "../show.ts";

export const verb = defineVerb({
  define: (command) =>
    addPsFlags(command.argument("<service...>", "Names or ids")).examples(
      "fleet service ps web",
      "fleet service ps --filter desired-state=running --no-trunc web",
    ),
  async run(context, references, flags) {
    const services: ApiService[] = [];
    const missing: string[] = [];
    for (const reference of references) {
      try {
        services.push(await getService(context, reference));
      } catch (error) {
        if (!(error instanceof ApiError) || error.status !== 404) throw error;
        missing.push(`no such service: ${reference}`);
      }
    }
    const ids = services.map(({ ID }) => ID);
    if (ids.length > 0) await printTasks(context, { service: ids }, flags);
    for (const { Spec, Schedule } of flags.quiet || flags.format ? [] : services) {
      if (!Schedule) continue;
      context.print("");
      for (const part of renderRuns(Spec.Name ?? "", Schedule, context.env.now())) {
        show(context.env, part);
      }
    }
    for (const line of missing) context.warn(line);
    return missing.length > 0 ? EXIT.failed : EXIT.ok;
  },
});
