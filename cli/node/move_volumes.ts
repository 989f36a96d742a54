import type { ListedVolume } from "../../src/model/volume_list.ts";
import { moveTo } from "../volume/move.ts";
import type { VerbContext } from "../verb.ts";

/** Returns the volumes in use on a node, except those of global services, which cannot move. */
export async function volumesInUse(
  { client }: VerbContext,
  nodeId: string,
): Promise<ListedVolume[]> {
  const { Volumes } = await client.get<{ Volumes: ListedVolume[] }>("/fleet/volumes", {
    query: { brief: true },
  });
  return Volumes.filter(({ NodeID, Tasks, Fixed }) =>
    NodeID === nodeId && Tasks.length > 0 && !Fixed
  );
}

/**
 * Moves all volumes that a node is using to other nodes.
 * @throws FleetError
 */
export async function moveVolumes(context: VerbContext, nodeId: string): Promise<void> {
  // Fetch the list again after each move: moving one volume also moves the other volumes that its
  // tasks use.
  for (;;) {
    const [volume] = await volumesInUse(context, nodeId);
    if (!volume) return;
    await moveTo(context, { name: volume.Name, from: nodeId });
  }
}
