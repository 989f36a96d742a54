import { confirmOnTerminal } from "../confirm.ts";
import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<service...>", "Names or ids")
      .flag("-y, --yes", "Do not ask for confirmation")
      .examples("fleet service rm web", "fleet service rm --yes web db"),
  async run(context, args, { yes }) {
    const question = `Remove ${args.join(", ")} and stop all ${
      args.length === 1 ? "its" : "their"
    } tasks?`;
    await confirmOnTerminal(context.env, question, yes);
    return await forEachReference(
      context,
      args,
      (reference) => context.client.remove(`/services/${segment(reference)}`),
    );
  },
});
