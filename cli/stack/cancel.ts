import { stackDetails, stackPath } from "../../src/features/stacks/client/deployments.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<stack>", "Name")
      .addHelpText("after", "\nTasks that have not been replaced yet keep running as they are.")
      .examples("fleet stack cancel shop"),
  async run({ client, print }, [stack = ""]) {
    await stackDetails(client, stack);
    await client.post(`${stackPath(stack)}/cancel`);
    print(
      `Cancelled. Deploy ${stack} again to continue, or undo it: fleet stack rollback ${stack}`,
    );
  },
});
