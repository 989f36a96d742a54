import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<address...>", "Floating addresses").examples(
      "fleet floating rm 192.168.1.250",
    ),
  run: (context, addresses) =>
    forEachReference(
      context,
      addresses,
      (address) => context.client.remove(`/fleet/floating/${segment(address)}`),
    ),
});
