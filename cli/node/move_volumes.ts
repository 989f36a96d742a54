import {
  isOfScaledAwayReplicas,
  nextToMove,
} from "@/src/features/volumes/listing/left_behind.model.ts";
import { withCause } from "@/src/base/errors.ts";
import { ConnectError } from "@/src/client/client.ts";
import { dataNames, dataTitle } from "@/src/model/data/task_data.ts";
import { InterruptedError } from "../exit_codes.ts";
import { moveTo } from "../volume/move.ts";
import type { VerbContext } from "../verb.ts";
import { volumesForDrain } from "./left_data.ts";
import { type Before, tasksBefore } from "../jobs/running_again.ts";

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
export async function moveVolumes(context: VerbContext, nodeId: string): Promise<MovedVolumes> {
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
