import { addRebalanceFlags, rebalance } from "../rebalance.ts";
import { defineVerb } from "../verb.ts";
import { nodeReference } from "@/src/client/nodes.ts";

export const verb = defineVerb({
  define: (command) =>
    addRebalanceFlags(command.argument("[node]", "Host name or id; default: this node"))
      .examples("fleet node rebalance --dry-run h3", "fleet node rebalance h3"),
  async run(context, [reference = "self"], flags) {
    await rebalance(context, { node: await nodeReference(context.client, reference) }, flags);
  },
});
