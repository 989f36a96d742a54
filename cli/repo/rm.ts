import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<repo...>", "Names")
      .examples("fleet repo rm stacks"),
  run: (context, names) =>
    forEachReference(
      context,
      names,
      (name) => context.client.remove(`/fleet/repos/${segment(name)}`),
    ),
});
