import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";
import { userPath } from "./shared.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<person...>", "Names")
      .addHelpText(
        "after",
        "\nTheir sessions and tokens end at once, and their client certificates are refused.",
      )
      .examples("fleet user rm bob"),
  run: (context, names) =>
    forEachReference(context, names, (name) => context.client.remove(userPath(name))),
});
