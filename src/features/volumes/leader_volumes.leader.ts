/**
 * Starts the leader's work on data when this manager becomes the leader: reports, moves, standby
 * copies and failovers. All of it ends when the manager no longer leads.
 */
import { AsideSearch } from "./set_aside/search.leader.ts";
import { VolumeCopies } from "./standby/leader/make_copies.ts";
import { runMoves } from "./moves/leader/run_moves.ts";
import { VolumeReports } from "./inventory/leader/volume_reports.ts";
import { Failovers } from "./standby/leader/failovers.ts";
import { VolumeWork } from "./jobs/volume_work.leader.ts";
import type { Leader, StandbyPartFeature } from "@/src/roles/manager/cluster_work.ts";
import { expireMovedData } from "./set_aside/expire_moved.leader.ts";

export function leadVolumes(leader: Leader): void {
  const { signal } = leader.group;
  const work = new VolumeWork({
    ...leader,
    refreshStandby: (apps) => refreshStandby(leader, apps),
  });
  const reports = new VolumeReports(work);
  reports.start(signal);
  runMoves(work, signal);
  new VolumeCopies(work).start(signal, leader.followsOutage);
  // For lost data, this searches the nodes for older states that they have set aside.
  new AsideSearch(work).start(signal);
  leader.group.go("moved data", (inner) => expireMovedData(work.options, inner));
  new Failovers(work, leader).start(signal);
  // A heartbeat's `volumes` is a hash of the names of the node's volumes.
  leader.onHeartbeat((nodeId, { volumes }) => {
    if (volumes !== undefined) reports.onFingerprint(nodeId, volumes, signal);
  }, signal);
}

async function refreshStandby(leader: Leader, apps: readonly string[]): Promise<void> {
  for (const feature of leader.store.features as readonly StandbyPartFeature[]) {
    await feature.refreshStandbyPart?.(leader, apps);
  }
}
