import { defineVerb } from "../verb.ts";
import { addNameFlag, labName } from "./shared.ts";
import { addJsonFlag } from "../json_flag.ts";

export const verb = defineVerb({
  define: (command) => addNameFlag(addJsonFlag(command)).examples("fleet lab status"),
  async run({ env }, _args, flags) {
    const name = labName(flags);
    return await (await env.lab()).labStatus({
      name,
      ...(flags.format ? { format: flags.format } : {}),
    }, env);
  },
});
