import { defineVerb } from "../verb.ts";
import { addNameFlag, labName } from "./shared.ts";

export const verb = defineVerb({
  define: (command) => addNameFlag(command).examples("fleet lab down"),
  async run({ env }, _args, flags) {
    const name = labName(flags);
    return await (await env.lab()).labDown({ name }, env);
  },
});
