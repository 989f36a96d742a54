import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<channel...>", "Names")
      .examples("fleet notify rm ntfy"),
  run: (context, names) =>
    forEachReference(
      context,
      names,
      (name) => context.client.remove(`/fleet/channels/${segment(name)}`),
    ),
});
