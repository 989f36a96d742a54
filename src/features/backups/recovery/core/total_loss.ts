/**
 * The first write of a recovered cluster. It removes the old machines, and marks their data as
 * awaited, so that no task starts on an empty volume.
 */
import { controlFeatures } from "@/src/core/control/feature.ts";
import { findCluster } from "@/src/core/control/lookup.ts";
import { saveVolume } from "@/src/core/control/volume_places.ts";
import { pastOf, restorePast } from "@/src/core/orchestrator/past.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { timeText } from "@/src/model/meta.ts";
import { nodeRemoval } from "@/src/model/nodes/node_removal.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { AwaitedData } from "@/src/model/data/volume_backup.ts";
import type { RepositoryAccess } from "../../repository/model/backup_repository.ts";
import { disksInTurn } from "../../repository/model/known_repositories.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import { noteNewestBackups } from "./recovered_backups.ts";
import { blankAfterLoss, lostData } from "./lost_data.ts";
import { moveStandIns } from "../../save/core/saved_networks.ts";
import { shownUrl } from "@/src/features/volumes/replace/model/repository_access.ts";
import type { Blank } from "@/src/model/data/blank_data.ts";
import { lostProjectFiles } from "./lost_project_files.ts";
import { withPresentPaths } from "../../restore/core/moved_snapshots.ts";

/** What the recovery has found in the backup repository besides the saved store. */
export interface Salvage {
  /** The cluster's snapshots of volumes and folders, newest first. */
  readonly snapshots: readonly Snapshot[];
  /** The digests of the files of images that this node has got back. */
  readonly files: readonly string[];
}

/**
 * Removes all other nodes and all unfinished tasks, and marks all data as awaited. The node
 * `nodeId` keeps its name and labels, so that the services that are pinned to it can run.
 */
export function beginAfterLoss(tx: Transaction, nodeId: string, salvage: Salvage): void {
  const saved = withPresentPaths(tx, salvage.snapshots);
  noteNewestBackups(tx, saved);
  const byName = Map.groupBy(saved, ({ Volume }) => Volume);
  // This needs the old nodes and tasks, so it comes before their removal.
  const awaited = new Map<string, AwaitedData[]>();
  const blanks = new Map<string, Blank | undefined>();
  for (const volume of tx.all("volume")) {
    const snapshots = byName.get(volume.ID) ?? [];
    awaited.set(volume.ID, lostData(tx, volume, snapshots));
    blanks.set(volume.ID, blankAfterLoss(tx, volume, snapshots));
  }
  for (const [ID, file] of lostProjectFiles(tx, saved)) {
    if (!tx.get("volume", ID)) tx.create("volume", { ID, Places: [] });
    awaited.set(ID, [file]);
  }
  moveStandIns(tx, nodeId);
  removeUnfinishedTasks(tx);
  keepOnlyNode(tx, nodeId);
  for (const volume of [...tx.all("volume")]) {
    const blank = blanks.get(volume.ID);
    if (blank) markAsBlank(tx, volume, blank);
    else markAsLost(tx, volume, nodeId, awaited.get(volume.ID)!);
  }
  // Each feature corrects its own records, such as those of the images that the registry has.
  const files = new Set(salvage.files);
  for (const feature of controlFeatures(tx)) feature.afterLoss?.(tx, nodeId, files);
}

/**
 * A task that has a node would start there at once, without its data. So it is removed, and the
 * task that replaces it goes through the scheduler, which waits for the data. Work that had ended
 * (the services' "past") stays ended.
 */
function removeUnfinishedTasks(tx: Transaction): void {
  const services = [...tx.all("service")];
  const past = pastOf(tx, services);
  const unfinished = [...tx.all("task")].filter(({ Status }) => !isTerminal(Status.State));
  for (const { ID } of unfinished) tx.remove("task", ID);
  // `restorePast` can create ended tasks. Their ids consist of the time and a counter, and have the
  // usual length.
  let count = 0;
  const newId = () => `${tx.nowMs.toString(36)}${count++}`.padStart(25, "0");
  const situation = { view: tx, nowMs: tx.nowMs, newId };
  // `isRewound` would make work that has ended since `past` run again. This `past` is the present.
  const changes = restorePast(situation, services, { past, isRewound: false });
  for (const change of changes) tx.perform(change);
}

/**
 * Removes all other nodes. The new machine has not reported its state yet, and does not inherit the
 * old one's part in failovers (`Lease` and `WitnessOf`).
 */
function keepOnlyNode(tx: Transaction, nodeId: string): void {
  const others = [...tx.all("node")].filter(({ ID }) => ID !== nodeId);
  for (const change of nodeRemoval(tx, others, tx.nowMs)) tx.perform(change);
  const { Lease: _lease, WitnessOf: _witness, ...node } = tx.get("node", nodeId)!;
  tx.update("node", { ...node, Status: { ...node.Status, State: "unknown" } });
}

/**
 * Stores the awaited data, and forgets the volume's standby copies. The new machine has the id
 * `nodeId` but not that node's data, so this data is marked as gone, unless it is on shared
 * storage.
 */
function markAsLost(tx: Transaction, before: Volume, nodeId: string, Awaited: AwaitedData[]): void {
  const { Copies: _copies, CopyProblem: _problem, ...volume } = before;
  // `Adopting` marks an unfinished failover to a copy, and that copy is lost too.
  const Places = volume.Places.map(({ Adopting: _adopting, ...place }) =>
    place.NodeID === nodeId && !place.Shared ? { ...place, GoneAt: timeText(tx.nowMs) } : place
  );
  saveVolume(tx, { ...volume, Places, ...(Awaited.length > 0 ? { Awaited } : {}) });
}

/** No task waits for excluded data. It starts empty, unless it has survived on a disk. */
function markAsBlank(tx: Transaction, before: Volume, Blank: Blank): void {
  const { Copies: _copies, CopyProblem: _problem, Awaited: _awaited, ...volume } = before;
  saveVolume(tx, { ...volume, Places: [], Blank });
}

/**
 * Stores the repository's address and variables, which may differ on the new machine. Other disks
 * that were plugged in by turns at the old address get the new address too.
 */
export function readdress(tx: Transaction, { url, env }: RepositoryAccess): void {
  const cluster = findCluster(tx);
  if (!cluster.BackupRepository) return;
  const BackupRepository = { ...cluster.BackupRepository, URL: url, Env: env };
  const disks = disksInTurn(cluster);
  const FormerRepositories = cluster.FormerRepositories?.map((former) =>
    disks.includes(former) ? { ...former, URL: shownUrl(url) } : former
  );
  tx.update("cluster", {
    ...cluster,
    BackupRepository,
    ...(FormerRepositories && { FormerRepositories }),
  });
}
