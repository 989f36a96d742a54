/**
 * One attempt to get a backup's snapshots, one from each node: first the live snapshots, and then
 * the final ones at one moment.
 */
import type { ArgsOf } from "@/src/model/calls/node_call.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import {
  callWithRetries,
  type JobLink,
  onAllNodes,
  retrying,
} from "@/src/features/volumes/jobs/job_link.calls.ts";
import type { JobRun, StepContext } from "../../jobs/job_run.leader.ts";
import { refuseOtherNames } from "@/src/features/volumes/inventory/leader/other_names.ts";
import type { NodeBackup, PartsBackup } from "./parts_backup.ts";
import { type FinalSnapshots, takeFinalSnapshots } from "./final_snapshots.ts";
import { stopSaveAndRestart } from "./stopped_snapshots.ts";

export async function takeSnapshots(
  run: StepContext,
  backup: PartsBackup,
  nodes: readonly NodeBackup[],
): Promise<FinalSnapshots> {
  // If the tasks are stopped already, a live snapshot would only prolong their pause.
  const prepared = backup.wasStopped
    ? nodes
    : await onAllNodes(run, nodes, (node, link) => takeLiveSnapshot(run, node, link));
  // A freeze is tried again after a temporary failure. A stop is not, to keep the pause short.
  if (backup.stopped.length > 0) return await stopSaveAndRestart(run, backup, prepared);
  return await retrying(run, prepared[0]!.nodeId, () => takeFinalSnapshots(run, backup, prepared));
}

async function takeLiveSnapshot(
  run: JobRun,
  node: NodeBackup,
  link: JobLink,
): Promise<NodeBackup> {
  const { nodeId, stopped } = node;
  const stopsTasks = stopped.length > 0;
  // Both checks come before any task stops. The first refuses data that a task writes to under
  // another name. `quiet: "unused"` has the node refuse containers that the cluster cannot stop.
  if (stopsTasks) await refuseOtherNames(run.work, { nodeId, names: stopped }, link.signal);
  const request: ArgsOf<typeof BACKUP_CALLS["backup-read"]> = stopsTasks
    ? { ...node.request, quiet: "unused" }
    : node.request;
  const parent = await callWithRetries(link, nodeId, BACKUP_CALLS["backup-read"], request);
  return { ...node, parent };
}
