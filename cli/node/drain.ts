import { FleetError, withCause } from "@/src/base/errors.ts";
import { mayAsk } from "../confirm.ts";
import { EXIT, InterruptedError } from "../exit_codes.ts";
import { parseNonNegativeDuration } from "../spec/values.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { addWaitFlags, drainOne } from "./drained.ts";
import { getNode } from "@/src/client/nodes.ts";
import {
  drainMovesOf,
  isOfScaledAwayReplicas,
  nextToMove,
} from "@/src/features/volumes/listing/left_behind.model.ts";
import { confirmDrain, volumesForDrain } from "./left_data.ts";
import { ConnectError } from "@/src/client/client.ts";
import { dataNames, dataTitle } from "@/src/model/data/task_data.ts";
import { moveTo } from "../volume/move.ts";
import { type Before, tasksBefore } from "../jobs/running_again.ts";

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

interface MovedVolumes {
  /** Whether all data has left, except that of replicas that were scaled away. */
  readonly hasAllLeft: boolean;
  /** The tasks that had the moved data. */
  readonly tasks: Before;
}

const usesAny = (task: Before[number], names: readonly string[]): boolean =>
  dataNames(task).some((name) => names.includes(name));

/**
 * Moves the volumes and folders that services need from a node to other nodes, and names each one
 * that stays, with the reason. The drain itself moves apps with a standby.
 */
async function moveVolumes(context: VerbContext, nodeId: string): Promise<MovedVolumes> {
  const before = await tasksBefore(context);
  const names: string[] = [];
  const tried = new Set<string>();
  let hasAllLeft = true;
  for (;;) {
    const rows = await volumesForDrain(context.client, nodeId);
    const volume = nextToMove(rows, nodeId, tried);
    if (!volume) return { hasAllLeft, tasks: before.filter((task) => usesAny(task, names)) };
    tried.add(volume.Name);
    try {
      const others = await moveTo(context, { name: volume.Name, from: nodeId, isForDrain: true });
      names.push(volume.Name, ...others);
    } catch (error) {
      if (error instanceof InterruptedError || error instanceof ConnectError) throw error;
      context.warn(withCause(`${dataTitle(volume.Name)} cannot move`, error));
      if (!isOfScaledAwayReplicas(volume)) hasAllLeft = false;
      // The other data of the same tasks was a part of that move.
      const companions = rows.filter(({ Slots }) =>
        Slots?.some((slot) => volume.Slots?.includes(slot))
      );
      for (const { Name } of companions) tried.add(Name);
    }
  }
}
