/**
 * Starts the leader's work on data when this manager becomes the leader: reports, moves, standby
 * copies, backups, checks and failovers. All of it ends when the manager no longer leads.
 */
import { AsideSearch } from "../set_aside/leader/search.ts";
import { VolumeBackups } from "@/src/features/backups/leader/run_jobs.ts";
import { VolumeCopies } from "../standby/leader/make_copies.ts";
import { VolumeMoves } from "../moves/leader/run_moves.ts";
import { VolumeReports } from "../inventory/leader/volume_reports.ts";
import { StateBackups } from "@/src/features/backups/recovery/leader/state_backups.ts";
import type { StateSource } from "@/src/features/backups/recovery/leader/save_state.ts";
import { Failovers } from "../standby/leader/failovers.ts";
import { VolumeWork } from "../jobs/leader/volume_work.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import type { RecordSeal } from "@/src/features/backups/model/stack_backup.ts";
import { RepositoryChecks } from "@/src/features/backups/checks/leader/run_checks.ts";
import { expireMovedData } from "../set_aside/leader/expire_moved.ts";
import type { StackTools } from "@/src/features/backups/jobs/leader/job_run.ts";

/**
 * @param source provides the cluster's own state for its backups. Without it, the state is not
 * saved and the repository is not checked.
 * @param seal encrypts the record of a stack's backup
 * @param readProject parses a stack's compose files, for the backups and restores of stacks
 */
export function leadVolumes(
  leader: Leader,
  source?: StateSource,
  seal?: RecordSeal,
  readProject?: StackTools["readProject"],
): void {
  const { signal } = leader.group;
  const work = new VolumeWork({ ...leader });
  const reports = new VolumeReports(work);
  reports.start(signal);
  new VolumeMoves(work).start(signal);
  new VolumeCopies(work).start(signal);
  const state = source && new StateBackups(work, leader.nodeId, source);
  state?.start(signal);
  // With this callback, a job has the changes of the cluster's state saved at once.
  const backups = new VolumeBackups(work, { seal, readProject }, (job) => state?.saveChanges(job));
  backups.start(signal);
  // Like the state's backups, checks need a real repository.
  if (source) new RepositoryChecks(work, backups).start(signal);
  // For lost data, this searches the nodes for older states that they have set aside.
  new AsideSearch(work).start(signal);
  leader.group.go("moved data", (inner) => expireMovedData(work.options, inner));
  new Failovers(work, leader).start(signal);
  // A heartbeat's `volumes` is a hash of the names of the node's volumes.
  leader.onHeartbeat((nodeId, { volumes }) => {
    if (volumes !== undefined) reports.onFingerprint(nodeId, volumes, signal);
  });
}
