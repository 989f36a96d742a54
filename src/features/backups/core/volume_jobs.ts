/**
 * Starts the jobs that back up, restore and check single volumes. Starting only checks the request
 * and stores the job; the leader then carries it out.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { goodBackup } from "@/src/core/data/jobs/backup_state.ts";
import { nodesForBackups, noRepository } from "../repository/core/repository_access.ts";
import type { Asker, ControlContext } from "@/src/core/control/context.ts";
import { findCluster } from "@/src/core/control/lookup.ts";
import { checkIdle } from "@/src/core/data/jobs/reservation.ts";
import { checkedSnapshot, checkName } from "../jobs/core/job_checks.ts";
import { startBackup } from "../save/core/start_backup.ts";
import { startRestore } from "../restore/core/start_restore.ts";
import { workingNode } from "@/src/features/volumes/jobs/core/job_checks.ts";
import { type NewJob, newJob, storeJob, volumeToFill } from "../jobs/core/job_records.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";

/**
 * Starts a job that backs up a task's data, restores it, or verifies its backup.
 * @throws FleetError conflict, invalid, not-found, unavailable
 */
export function startJob(
  context: ControlContext,
  request: ControlArgs<"volume.start-job">,
  asker?: Asker,
): { id: string } {
  const job = newJob(context, request.kind, asker);
  if (request.kind === "backup") startBackup(context, request, job);
  else if (request.kind === "restore") startRestore(context, request, job);
  else startCheck(context, request, job);
  return { id: job.ID };
}

function startCheck(
  context: ControlContext,
  { name, nodeId, snapshot }: ControlArgs<"volume.start-job">,
  job: NewJob,
): void {
  const { tx } = context;
  checkName(name);
  if (!findCluster(tx).BackupRepository) throw noRepository();
  const volume = volumeToFill(context, name);
  checkIdle(volume);
  const Snapshot = checkedSnapshot(snapshot);
  const { ID: NodeID } = workingNode(tx, nodeId ?? nodeForCheck(tx, volume));
  storeJob(tx, { ...job, Parts: [{ Name: name, NodeID, Slots: [], Snapshot }] });
}

/**
 * Chooses the node that verifies a backup. Prefers the node that made the last successful backup,
 * because the repository may be a folder that other nodes do not have.
 */
function nodeForCheck(view: View, volume: Volume): string {
  const nodes = nodesForBackups(view);
  const node = nodes.find(({ ID }) => ID === goodBackup(volume)?.NodeID) ?? nodes[0];
  if (node) return node.ID;
  throw new FleetError("unavailable", "no node that answers can read backups");
}
