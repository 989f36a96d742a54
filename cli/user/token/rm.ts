import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../../several.ts";
import { defineVerb } from "../../verb.ts";
import { userPath } from "../shared.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<person>", "Name").argument("<name...>", "Names of the tokens")
      .examples("fleet user token rm ann ci"),
  run: (context, [user = "", ...names]) =>
    forEachReference(
      context,
      names,
      (name) => context.client.remove(`${userPath(user)}/tokens/${segment(name)}`),
    ),
});
