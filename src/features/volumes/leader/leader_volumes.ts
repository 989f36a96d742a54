import { VolumeBackups } from "./backups.ts";
import { VolumeCopies } from "./copies.ts";
import { VolumeMoves } from "./moves.ts";
import { VolumeReports } from "./reports.ts";
import { TakeOvers } from "./take_overs.ts";
import { VolumeWork } from "./work.ts";
import type { Leader } from "../../../roles/manager/cluster_work.ts";

export function leadVolumes(leader: Leader): void {
  const { signal } = leader.group;
  const work = new VolumeWork(leader);
  const reports = new VolumeReports(work);
  reports.start(signal);
  for (const Part of [VolumeMoves, VolumeCopies, VolumeBackups]) new Part(work).start(signal);
  new TakeOvers(work, leader).start(signal);
  leader.onHeartbeat((nodeId, { volumes }) => {
    if (volumes !== undefined) reports.told(nodeId, volumes, signal);
  });
}
