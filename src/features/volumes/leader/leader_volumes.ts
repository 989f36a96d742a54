import type { Group } from "../../../base/group.ts";
import { VolumeBackups } from "./backups.ts";
import { VolumeCopies } from "./copies.ts";
import { VolumeMoves } from "./moves.ts";
import { VolumeReports } from "./reports.ts";
import { TakeOvers } from "./take_overs.ts";
import type { TakeOverOptions } from "./take_overs.ts";
import { VolumeWork } from "./work.ts";
import type { LeaderVolumesOptions } from "./work.ts";

export function startVolumes(
  group: Group,
  options: LeaderVolumesOptions & TakeOverOptions,
): VolumeReports {
  const work = new VolumeWork(options);
  const reports = new VolumeReports(work);
  reports.start(group.signal);
  for (const Part of [VolumeMoves, VolumeCopies, VolumeBackups]) {
    new Part(work).start(group.signal);
  }
  new TakeOvers(work, options).start(group.signal);
  return reports;
}
