import { addPsFlags, printTasks } from "../tasks.ts";
import { defineVerb } from "../verb.ts";
import { getNode } from "@/src/client/nodes.ts";

export const verb = defineVerb({
  define: (command) =>
    addPsFlags(command.argument("[node...]", "Host names or ids; default: this node"))
      .examples("fleet node ps h2 --filter desired-state=running"),
  async run(context, args, flags) {
    const references = args.length > 0 ? args : ["self"];
    const nodes = await Promise.all(
      references.map((reference) => getNode(context.client, reference)),
    );
    await printTasks(context, { node: nodes.map((node) => node.ID) }, flags);
  },
});
