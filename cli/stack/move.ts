import { FleetError } from "@/src/base/errors.ts";
import { defineVerb } from "../verb.ts";
import { stackPath } from "./follow_data.ts";
import { moveStack } from "./move_stack.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<stack>", "Name").argument("[node]", "Where the stack goes")
      .flag("--dry-run", "Only say what would move, and what cannot")
      .flag("-d, --detach", "Return at once; the move continues")
      .flag("--cancel", "Cancel the move; the data stays where it is")
      .flag("-y, --yes", "Do not ask if a part must stay")
      .addHelpText(
        "after",
        "\nCopies all volumes and folders while tasks use them. Then the tasks stop, the last changes follow, and the\n" +
          "tasks start on the other node. If a part cannot move, nothing moves. Only data that belongs to several nodes\n" +
          "stays: that of a global service, or of replicas. Under Compose's rules, the services without data move too.\n" +
          "The command returns when the services run again.",
      )
      .examples("fleet stack move shop h2", "fleet stack move --dry-run shop h2"),
  async run(context, [stack = "", node], { cancel, ...flags }) {
    const { client, print } = context;
    if (cancel) {
      await client.post(`${stackPath(stack)}/cancel-move`);
      return print(stack);
    }
    if (node === undefined) throw new FleetError("invalid", `name the node that ${stack} goes to`);
    return await moveStack(context, stack, node, flags);
  },
});
