import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<volume...>", "Names of volumes")
      .addHelpText(
        "after",
        "\nTasks that wait for data on a lost node start elsewhere without it. The data on the lost node is not\n" +
          "removed: fleet volume move --from NODE brings it back when the node returns. For data that is in use, only\n" +
          "the notes about it are dropped. A folder is named by its path.",
      )
      .examples("fleet volume reset db_data"),
  run(context, args) {
    return forEachReference(
      context,
      args,
      (name) => context.client.post(`/fleet/volumes/${segment(name)}/reset`),
    );
  },
});
