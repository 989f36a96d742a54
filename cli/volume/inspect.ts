import { addInspectFlags } from "../list_flags.ts";
import { segment } from "@/src/client/query.ts";
import { WHOLE_ANSWER_HEADER } from "@/src/model/whole_answer.ts";
import { inspectEach } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    addInspectFlags(command.argument("<volume...>", "Names of volumes"), false)
      .examples("fleet volume inspect db_data"),
  run(context, args, flags) {
    const headers = { [WHOLE_ANSWER_HEADER]: "false" };
    return inspectEach<object>(
      context,
      args,
      flags,
      (reference) => context.client.get(`/fleet/volumes/${segment(reference)}`, { headers }),
    );
  },
});
