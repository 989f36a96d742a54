import {
  isOfScaledAwayReplicas,
  nextToMove,
} from "@/src/features/volumes/listing/left_behind.model.ts";
import { ApiError } from "@/src/client/client.ts";
import { errorLine } from "../several.ts";
import { moveTo } from "../volume/move.ts";
import type { VerbContext } from "../verb.ts";
import { volumesForDrain } from "./left_data.ts";

/**
 * Moves the volumes and folders that services need from a node to other nodes. The data of replicas
 * that were scaled away stays if no node can take it. The drain itself moves apps with a standby.
 * @throws FleetError
 */
export async function moveVolumes(context: VerbContext, nodeId: string): Promise<void> {
  const tried = new Set<string>();
  for (;;) {
    const volume = nextToMove(await volumesForDrain(context.client, nodeId), nodeId, tried);
    if (!volume) return;
    tried.add(volume.Name);
    try {
      await moveTo(context, { name: volume.Name, from: nodeId, isForDrain: true });
    } catch (error) {
      if (!(error instanceof ApiError && isOfScaledAwayReplicas(volume))) throw error;
      context.warn(errorLine(error));
    }
  }
}
