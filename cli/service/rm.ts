import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<service...>", "Names or ids")
      .flag("-y, --yes", "Has no effect: the command asks nothing")
      .examples("fleet service rm web", "fleet service rm web db"),
  async run(context, args) {
    return await forEachReference(
      context,
      args,
      (reference) => context.client.remove(`/services/${segment(reference)}`),
    );
  },
});
