import { FleetError } from "@/src/base/errors.ts";
import { mayAsk } from "../confirm.ts";
import { EXIT } from "../exit_codes.ts";
import { parseNonNegativeDuration } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { addWaitFlags, drainOne } from "./drained.ts";
import { moveVolumes } from "./move_volumes.ts";
import { getNode } from "@/src/client/nodes.ts";
import { drainMovesOf } from "@/src/features/volumes/listing/left_behind.model.ts";
import { confirmDrain, volumesForDrain } from "./left_data.ts";

export const verb = defineVerb({
  define: (command) =>
    addWaitFlags(
      command.argument("<node>", "Host name or id, or self"),
      "Wait until no task is left on the node",
      parseNonNegativeDuration,
    ).flag("--move-volumes", "First move the volumes and folders that services need to other nodes")
      .flag("-y, --yes", "Do not ask before data is left behind")
      .addHelpText(
        "after",
        "\nTasks move to other nodes with the order and parallelism of their service's update settings. With\n" +
          "start-first the new task runs before the old one stops. Apps with a standby move with all their data.\n" +
          "Other data stays on the node unless you move it; --wait ends with exit code 3 if a task then waits for\n" +
          "its data. Apps return a minute after the node is active again.",
      ).examples("fleet node drain --wait h2", "fleet node drain --wait --timeout 10m h2"),
  async run(context, [reference = ""], flags) {
    const { ID } = await getNode(context.client, reference);
    const moved = flags.moveVolumes ? await moveVolumes(context, ID) : undefined;
    const hasFailed = moved?.hasAllLeft === false;
    if (hasFailed && !flags.yes && !mayAsk(context.env, {})) {
      throw new FleetError(
        "conflict",
        `${reference} is not drained, because some of its data cannot move: remove the cause, or add --yes to let those services wait`,
      );
    }
    await confirmDrain(context, { id: ID, name: reference }, flags.yes);
    // With `--move-volumes`, all data has left when the command returns.
    const movesApps = flags.moveVolumes &&
      drainMovesOf(await volumesForDrain(context.client, ID)).length > 0;
    await drainOne(context, reference, movesApps ? { ...flags, wait: true } : flags, moved?.tasks);
    return hasFailed ? EXIT.failed : EXIT.ok;
  },
});
