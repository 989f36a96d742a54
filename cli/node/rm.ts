import { confirm } from "../confirm.ts";
import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";
import { getNode, nodeReference } from "@/src/client/nodes.ts";
import { warnOfLeftData } from "./left_data.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<node...>", "Host names or ids")
      .flag("-f, --force", "Remove a node even if it is not down, or has data")
      .flag("-y, --yes", "Do not ask if the node has data")
      .examples("fleet node rm h3", "fleet node rm --force h3"),
  async run(context, args, { force, yes }) {
    // The removal below reports the references that name no node.
    const nodes = await Promise.allSettled(args.map((text) => getNode(context.client, text)));
    const ids = nodes.flatMap((found) => found.status === "fulfilled" ? [found.value.ID] : []);
    if (await warnOfLeftData(context, ids, "remove")) {
      await confirm(context.env, `Remove ${args.join(", ")} without this data?`, yes || force);
    }
    return await forEachReference(context, args, async (reference) => {
      const id = await nodeReference(context.client, reference);
      await context.client.remove(`/nodes/${segment(id)}`, {
        query: { force: force ? true : undefined },
      });
    });
  },
});
