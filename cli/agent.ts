import { addAgentFlags, agentOptions } from "./agent_flags.ts";
import { defineVerb } from "./verb.ts";

export const verb = defineVerb({
  define: (command) =>
    addAgentFlags(command)
      .addHelpText(
        "after",
        "\nEvery flag can also be set by an environment variable: FLEET_DATA_DIR for --data-dir, and so on.",
      )
      .examples("fleet agent", "fleet agent --data-dir /srv/fleet --log-format json"),
  run({ env }, _args, flags) {
    return env.runAgent(agentOptions(flags, (name) => env.variable(name)));
  },
});
