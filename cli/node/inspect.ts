import type { ApiNode } from "@/src/client/api_types.ts";
import { addInspectFlags } from "../list_flags.ts";
import { inspectEach } from "../several.ts";
import { defineVerb } from "../verb.ts";
import { prettyNode } from "./pretty.ts";
import { getNode } from "@/src/client/nodes.ts";

export const verb = defineVerb({
  define: (command) =>
    addInspectFlags(command.argument("<node...>", "Host names or ids, or self"))
      .examples("fleet node inspect self --pretty"),
  run(context, args, flags) {
    return inspectEach<ApiNode>(
      context,
      args,
      flags,
      (reference) => getNode(context.client, reference),
      prettyNode,
    );
  },
});
