import { confirm } from "../confirm.ts";
import type { ApiNetwork } from "@/src/client/api_types.ts";
import { ApiError } from "@/src/client/client.ts";
import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../several.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<network...>", "Names or ids")
      .flag("-f, --force", "Ignore networks that do not exist")
      .flag("-y, --yes", "Do not ask for confirmation")
      .examples("fleet network rm back"),
  run(context, args, { force, yes }) {
    const { client, env } = context;
    return forEachReference(context, args, async (reference) => {
      const path = `/networks/${segment(reference)}`;
      try {
        if (!yes && (await client.get<ApiNetwork>(path)).Ingress) {
          const question = `${reference} carries the published ports of all services. Remove it?`;
          await confirm(env, question, false);
        }
        await client.remove(path);
      } catch (error) {
        if (!force || !(error instanceof ApiError) || error.status !== 404) throw error;
      }
    });
  },
});
