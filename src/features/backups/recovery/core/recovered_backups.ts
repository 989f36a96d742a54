/**
 * The cluster's saved state can be older than the results of the last backups. So a recovered
 * cluster learns of its newest backups from the repository.
 */
import { goodBackup } from "@/src/core/data/jobs/backup_state.ts";
import { nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import { newestBackup, type StackResult } from "../../records/model/stack_backup.ts";
import { putStackBackups } from "../../records/core/stack_records.ts";
import { withBackupResult } from "../../records/core/backup_results.ts";

/**
 * Records the newest backup of each volume and stack. If a stack's newest backup could not save
 * some data (`Missing`), its last whole backup is recorded too. `Moment` is the id of the stack
 * backup to which a snapshot belongs.
 * @param snapshots newest first
 */
export function noteNewestBackups(tx: Transaction, snapshots: readonly Snapshot[]): void {
  for (const [newest] of Map.groupBy(snapshots, ({ Volume }) => Volume).values()) {
    noteVolumeBackup(tx, newest!);
  }
  for (const [stack, ofStack] of Map.groupBy(snapshots, ({ Stack }) => Stack)) {
    if (!stack) continue;
    const lastWhole = ofStack.find(({ Missing }) => !Missing);
    const newest = ofStack[0];
    // The older backup goes first, because only a newer one replaces the stored result. The set
    // has one entry if the newest backup is whole.
    for (const snapshot of new Set([lastWhole, newest])) {
      if (!snapshot) continue;
      const parts = ofStack.filter(({ Moment }) => Moment === snapshot.Moment);
      noteStackBackup(tx, stack, parts);
    }
  }
}

/**
 * The times in lists of snapshots are cut to whole seconds. They are rounded up here, because a
 * backup could otherwise seem to be from before the time at which its repository was set.
 */
const endOfSecond = (time: string): string => timeText(timeMs(time) + 999);

/** Stores the snapshot as the volume's last backup, unless the store has this or a later result. */
function noteVolumeBackup(tx: Transaction, snapshot: Snapshot): void {
  const { ID, Stack } = snapshot;
  const At = endOfSecond(snapshot.Time);
  const volume = tx.get("volume", snapshot.Volume);
  // Snapshots have only the node's name.
  const place = volume?.Places.find((place) => nameOfPlace(tx, place) === snapshot.Node);
  if (!volume || !place) return;
  const isKnown = goodBackup(volume)?.Snapshot?.startsWith(ID);
  if (isKnown || timeMs(At) <= timeMs(volume.LastBackup?.At)) return;
  // A result's `ID` is usually its job's. That job is unknown, so the snapshot's id stands in.
  const result: JobResult = { ID, NodeID: place.NodeID, At, Snapshot: ID, ...(Stack && { Stack }) };
  tx.update("volume", withBackupResult(tx, volume, result));
}

/**
 * Stores a backup as the stack's last one, unless the store has this or a later result. Only a
 * whole backup also becomes the `GoodBackup`.
 * @param parts the list's entries for this backup: one for each volume or folder on each node
 */
function noteStackBackup(tx: Transaction, stack: string, parts: readonly Snapshot[]): void {
  const { Moment: ID, Time, Missing: missing } = parts[0]!;
  const At = endOfSecond(Time);
  const { LastBackup } = tx.get("backup", stack) ?? {};
  if (!ID) return;
  const isKnown = newestBackup(tx, stack)?.Backup === ID;
  if (isKnown || timeMs(At) <= timeMs(LastBackup?.At)) return;
  const Names = [...new Set(parts.map(({ Volume }) => Volume))].sort();
  const result: StackResult = { ID, At, Backup: ID, Names };
  // The repository has only the names of the missing data, and neither the nodes nor the reasons.
  const Missing = missing?.map((Name) => ({ Name, Node: "", Problem: "it could not be saved" }));
  const fields = Missing
    ? { LastBackup: { ...result, Missing } }
    : { LastBackup: result, GoodBackup: result };
  putStackBackups(tx, stack, fields);
}
