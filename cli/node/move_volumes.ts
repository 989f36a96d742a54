import { isSpare, nextToMove } from "../../src/features/volumes/model/left_behind.ts";
import { ApiError } from "../../src/client/client.ts";
import { tasksBefore, untilRunningAgain } from "../jobs/running_again.ts";
import { errorLine } from "../several.ts";
import { moveTo } from "../volume/move.ts";
import type { VerbContext } from "../verb.ts";
import { listedVolumes } from "./left_data.ts";

/**
 * Moves the volumes and folders that services need from a node to other nodes. The data of replicas
 * that were scaled away stays if no node can take it. Returns when the services run again.
 * @throws FleetError
 */
export async function moveVolumes(context: VerbContext, nodeId: string): Promise<void> {
  const tried = new Set<string>();
  const before = await tasksBefore(context);
  const moved: string[] = [];
  for (;;) {
    const volume = nextToMove(await listedVolumes(context.client), nodeId, tried);
    if (!volume) return await untilRunningAgain(context, before, moved, "the data has moved");
    tried.add(volume.Name);
    try {
      moved.push(volume.Name, ...await moveTo(context, { name: volume.Name, from: nodeId }));
    } catch (error) {
      if (!(error instanceof ApiError && isSpare(volume))) throw error;
      context.warn(errorLine(error));
    }
  }
}
