import { AsideSearch } from "./aside_search.ts";
import { VolumeBackups } from "./backups.ts";
import { VolumeCopies } from "./copies.ts";
import { VolumeMoves } from "./moves.ts";
import { VolumeReports } from "./reports.ts";
import { StateBackups } from "./state_backups.ts";
import type { StateSource } from "./state_backups.ts";
import { TakeOvers } from "./take_overs.ts";
import { VolumeWork } from "./work.ts";
import type { Leader } from "../../../roles/manager/cluster_work.ts";
import type { RecordSeal } from "../model/stack_backup.ts";
import { RepositoryChecks } from "./checks.ts";
import type { LeaderVolumesOptions } from "./work.ts";

export function leadVolumes(
  leader: Leader,
  source?: StateSource,
  seal?: RecordSeal,
  readProject?: LeaderVolumesOptions["readProject"],
): void {
  const { signal } = leader.group;
  const work = new VolumeWork({ ...leader, seal, readProject });
  const reports = new VolumeReports(work);
  reports.start(signal);
  for (const Part of [VolumeMoves, VolumeCopies]) new Part(work).start(signal);
  const state = source && new StateBackups(work, leader.nodeId, source);
  state?.start(signal);
  const backups = new VolumeBackups(work, (job) => state?.saveChanges(job));
  backups.start(signal);
  // Like the state's backups, checks need a real repository.
  if (source) new RepositoryChecks(work, backups).start(signal);
  new AsideSearch(work).start(signal);
  new TakeOvers(work, leader).start(signal);
  leader.onHeartbeat((nodeId, { volumes }) => {
    if (volumes !== undefined) reports.told(nodeId, volumes, signal);
  });
}
