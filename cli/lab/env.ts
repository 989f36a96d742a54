import { defineVerb } from "../verb.ts";
import { addNameFlag, labName } from "./shared.ts";
import { addJsonFlag } from "../json_flag.ts";

export const verb = defineVerb({
  define: (command) =>
    addNameFlag(addJsonFlag(command).argument("<host>", "h1, h2 …")).examples(
      'eval "$(fleet lab env h1)"',
    ),
  async run({ env }, [host = ""], flags) {
    const name = labName(flags);
    return await (await env.lab()).labEnv({
      name,
      host,
      ...(flags.format ? { format: flags.format } : {}),
    }, env);
  },
});
