import type { ApiTask } from "@/src/client/api_types.ts";
import { addInspectFlags } from "../list_flags.ts";
import { segment } from "@/src/client/query.ts";
import { inspectEach } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    addInspectFlags(command.argument("<task...>", "Ids"), false)
      .examples("fleet task inspect --format '{{.Status.Err}}' h3k9x2"),
  run(context, args, flags) {
    return inspectEach<ApiTask>(
      context,
      args,
      flags,
      (reference) => context.client.get(`/tasks/${segment(reference)}`),
    );
  },
});
