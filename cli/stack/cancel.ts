import { stackDetails, stackPath } from "../../src/features/stacks/client/deployments.ts";
import { defineVerb } from "../verb.ts";
import type { UpdateStatus } from "../../src/features/updates/model/update.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<stack>", "Name")
      .addHelpText(
        "after",
        "\nTasks that have not been replaced yet keep running as they are. A safe update is undone.",
      )
      .examples("fleet stack cancel shop"),
  async run({ client, print }, [stack = ""]) {
    await stackDetails(client, stack);
    const updates = await client.get<UpdateStatus[]>("/fleet/updates");
    await client.post(`${stackPath(stack)}/cancel`);
    if (updates.some(({ Stack, Job }) => Stack === stack && Job)) {
      return print(`Cancelled. See what runs now: fleet stack update --status ${stack}`);
    }
    print(
      `Cancelled. Deploy ${stack} again to continue, or undo it: fleet stack rollback ${stack}`,
    );
  },
});
