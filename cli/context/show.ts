import { defineVerb } from "../verb.ts";
import { readContexts } from "./store.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";

export const verb = defineVerb({
  define: (command) => addJsonFlag(command).examples("fleet context show"),
  async run({ env, print }, _args, { format }) {
    const Name = env.variable("FLEET_CONTEXT") || (await readContexts(env)).current;
    if (format === "json") return printJson({ print }, { Name });
    print(Name);
  },
});
