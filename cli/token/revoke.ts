import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<token...>", "Ids as fleet token ls shows them")
      .addHelpText("after", "\nNodes that joined with the token stay in the cluster.")
      .examples("fleet token revoke 4f0c2"),
  run(context, args) {
    return forEachReference(
      context,
      args,
      (id) => context.client.remove(`/fleet/tokens/${segment(id)}`),
    );
  },
});
