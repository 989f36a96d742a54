import {
  isOfScaledAwayReplicas,
  nextToMove,
} from "@/src/features/volumes/listing/left_behind.model.ts";
import { messageOf } from "@/src/base/errors.ts";
import { ConnectError } from "@/src/client/client.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { InterruptedError } from "../exit_codes.ts";
import { moveTo } from "../volume/move.ts";
import type { VerbContext } from "../verb.ts";
import { volumesForDrain } from "./left_data.ts";

/**
 * Moves the volumes and folders that services need from a node to other nodes, and names each one
 * that stays, with the reason. The drain itself moves apps with a standby.
 * @returns whether all data has left, except that of replicas that were scaled away
 */
export async function moveVolumes(context: VerbContext, nodeId: string): Promise<boolean> {
  const tried = new Set<string>();
  let hasAllLeft = true;
  for (;;) {
    const rows = await volumesForDrain(context.client, nodeId);
    const volume = nextToMove(rows, nodeId, tried);
    if (!volume) return hasAllLeft;
    tried.add(volume.Name);
    try {
      await moveTo(context, { name: volume.Name, from: nodeId, isForDrain: true });
    } catch (error) {
      if (error instanceof InterruptedError || error instanceof ConnectError) throw error;
      context.warn(`${dataTitle(volume.Name)} cannot move: ${messageOf(error)}`);
      if (!isOfScaledAwayReplicas(volume)) hasAllLeft = false;
      // The other data of the same tasks was a part of that move.
      const companions = rows.filter(({ Slots }) =>
        Slots?.some((slot) => volume.Slots?.includes(slot))
      );
      for (const { Name } of companions) tried.add(Name);
    }
  }
}
