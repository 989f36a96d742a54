import { segment } from "../../src/client/query.ts";
import { forEachReference } from "../several.ts";
import type { Verb } from "../verb.ts";

export const verb: Verb = {
  define(command) {
    command.argument("<repo...>", "Names")
      .examples("fleet repo rm stacks");
  },
  run: (context, names) =>
    forEachReference(
      context,
      names,
      (name) => context.client.remove(`/fleet/repos/${segment(name)}`),
    ),
};
