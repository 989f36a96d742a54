import { confirm } from "../confirm.ts";
import { nodeReference } from "@/src/client/nodes.ts";
import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<volume...>", "Names of volumes")
      .value("--node <node>", "The node with the data, if several nodes have data")
      .flag("-f, --force", "Remove data that a service refers to; its tasks must not run")
      .flag("-y, --yes", "Do not ask")
      .examples("fleet volume rm old_data", "fleet volume rm --node h2 db_data"),
  async run(context, args, { node, force = false, yes }) {
    await confirm(context.env, `Remove the data of ${args.join(", ")}?`, yes);
    const on = node === undefined ? {} : { node: await nodeReference(context.client, node) };
    return await forEachReference(
      context,
      args,
      (name) =>
        context.client.remove(`/fleet/volumes/${segment(name)}`, { query: { force, ...on } }),
    );
  },
});
