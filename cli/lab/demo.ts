import { defineVerb } from "../verb.ts";
import { addNameFlag, labName } from "./shared.ts";

export const verb = defineVerb({
  define: (command) =>
    addNameFlag(command).flag("--keep", "Keep the lab at the end")
      .examples("fleet lab demo", "fleet lab demo --keep"),
  async run({ env }, _args, flags) {
    const name = flags.name === undefined ? "demo" : labName(flags);
    return await (await env.lab()).labDemo({ name, keep: flags.keep ?? false }, env);
  },
});
