/**
 * Shortens a list of snapshots to the newest backup of each volume or folder. A node sends only
 * these for the recovery of a cluster, because the list of years would be too long.
 */
import type { Snapshot } from "../../records/model/snapshot.ts";

/**
 * A key that is equal for all backups of the same data, which form a "series". It leaves out the
 * fields that change from one backup to the next: the ids, the time, the size and the lost data.
 */
function seriesOf(snapshot: Snapshot): string {
  const { ID: _id, Moment: _moment, Time: _time, Bytes: _bytes, ...rest } = snapshot;
  const { Lost: _lost, LastGoodOf: _good, ...series } = rest;
  return JSON.stringify(series);
}

/** The id of the snapshot's backup. A stack's backup has several snapshots, and the id `Moment`. */
const backupIdOf = (snapshot: Snapshot): string => snapshot.Moment ?? snapshot.ID;

/**
 * Keeps all snapshots of each backup that is the newest of some series. Their number does not grow
 * with time.
 * @param snapshots newest first
 */
export function newestOfEach(snapshots: readonly Snapshot[]): Snapshot[] {
  const allSeries = Map.groupBy(snapshots, seriesOf).values();
  const newestIds = new Set(allSeries.map((series) => backupIdOf(series[0]!)));
  return snapshots.filter((snapshot) => newestIds.has(backupIdOf(snapshot)));
}
