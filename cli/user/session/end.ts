import { forEachReference } from "../../several.ts";
import { defineVerb } from "../../verb.ts";
import { userPath } from "../shared.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<person...>", "Names")
      .addHelpText("after", "\nThey are logged out on all managers. Their tokens stay.")
      .examples("fleet user session end ann"),
  run: (context, names) =>
    forEachReference(
      context,
      names,
      (name) => context.client.remove(`${userPath(name)}/sessions`),
    ),
});
