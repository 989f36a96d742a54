/**
 * People can rotate several backup disks at one path, each with a repository of its own. The leader
 * asks the nodes which disk is plugged in now, and records it as the cluster's backup repository.
 */
import { clusterOf } from "@/src/model/view.ts";
import { nodesForBackups } from "./core/repository_access.ts";
import { followSwap } from "./model/known_repositories.ts";
import type { VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";

/** Makes the plugged-in disk the cluster's repository. Asks the preferred node first. */
export function followDisk(
  work: VolumeWork,
  preferredNodeId: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const link = work.options;
  const nodeIds = nodesForBackups(link.store).map(({ ID }) => ID)
    .sort((a, b) => Number(b === preferredNodeId) - Number(a === preferredNodeId));
  return followSwap(
    { link, nodeIds, signal },
    clusterOf(link.store),
    (swap) => link.perform("repository.swapped", swap),
  );
}
