import { exportLines } from "@/src/base/shell_words.ts";
import { defineVerb } from "../verb.ts";
import { findMachine } from "@/src/client/find_machine.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";

export const verb = defineVerb({
  define: (command) =>
    addJsonFlag(command).argument(
      "<node>",
      "A node's name, or an SSH destination (user@machine[:port])",
    )
      .addHelpText(
        "after",
        "\nPrints shell commands that point fleet at the machine's agent over SSH.",
      )
      .examples('eval "$(fleet machine env root@192.168.10.7)"', 'eval "$(fleet machine env h2)"'),
  async run({ client, env, print }, [machine = ""], { format }) {
    const { destination } = await findMachine(client, machine);
    const variables = { FLEET_HOST: `ssh://${destination}` };
    if (format === "json") return printJson({ print }, variables);
    env.stdout.write(exportLines(variables));
  },
});
