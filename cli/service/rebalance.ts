import { addRebalanceFlags, rebalance } from "../rebalance.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    addRebalanceFlags(command.argument("[service]", "Name or id; default: all services"))
      .addHelpText(
        "after",
        "\nJobs, global services, services that are being updated, and tasks with bind mounts or local\n" +
          "volumes are not moved.",
      )
      .examples("fleet service rebalance --dry-run", "fleet service rebalance web"),
  run(context, [service], flags) {
    return rebalance(context, service === undefined ? {} : { service }, flags);
  },
});
