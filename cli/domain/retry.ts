import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<domain...>", "Names")
      .examples("fleet domain retry photos.example.com"),
  run: (context, names) =>
    forEachReference(
      context,
      names,
      (name) => context.client.post(`/fleet/domains/${segment(name.split("/", 1)[0]!)}/retry`),
    ),
});
