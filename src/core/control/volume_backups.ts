import { FleetError, messageOf } from "../../base/errors.ts";
import { printableSentence } from "../../base/printable.ts";
import { shellWord } from "../../base/shell_words.ts";
import { cronRule } from "../../model/cron_rule.ts";
import { timeText } from "../../model/meta.ts";
import { nodeName } from "../../model/node.ts";
import type { View } from "../../model/view.ts";
import { isVolumeName } from "../../model/volume.ts";
import type { Volume, VolumePlace } from "../../model/volume.ts";
import { checkRepository, isSnapshotId } from "../../model/volume_backup.ts";
import type { BackupPlan, JobResult, VolumeJob } from "../../model/volume_backup.ts";
import { goodBackup } from "../volumes/backup_state.ts";
import {
  backupNode,
  hasOwnHistories,
  nextInRound,
  nodesForBackups,
  nodesInUse,
  restoreNode,
} from "../volumes/backups.ts";
import { restoredSlots } from "../volumes/backup_state.ts";
import { nameOfNode } from "../volumes/reasons.ts";
import type { Transaction } from "../store/transaction.ts";
import type { ControlContext } from "./context.ts";
import { find, findCluster } from "./lookup.ts";
import { checkManagersKnow } from "./manager_versions.ts";
import type { ControlArgs } from "./methods.ts";
import { findVolume } from "./volumes.ts";

const MIN_PASSWORD = 12;
const MAX_KEPT = 10_000;
/** The maximum length of a stored message from a node, in characters. */
const MAX_SENTENCE = 1_000;

/** Sets the cluster's backup repository. @throws FleetError invalid, unavailable */
export function setRepository(
  { tx, nowMs }: ControlContext,
  { url, password, env }: ControlArgs<"repository.set">,
): null {
  checkManagersKnow(tx, "volumes");
  checkRepository(url, env);
  if (password === "") throw new FleetError("invalid", "a backup repository needs a password");
  const cluster = findCluster(tx);
  const CreatedAt = timeText(nowMs);
  const BackupRepository = { URL: url, Password: password, Env: env, CreatedAt };
  tx.update("cluster", { ...cluster, BackupRepository });
  return null;
}

/** @throws FleetError invalid */
export function checkNewPassword(password: string): void {
  if (password.length >= MIN_PASSWORD) return;
  throw new FleetError(
    "invalid",
    `a new repository's password has ${MIN_PASSWORD} characters or more`,
  );
}

/** Removes the backup repository from the cluster's settings. The backups in it are not deleted. */
export function removeRepository({ tx }: ControlContext): null {
  const { BackupRepository: _, ...cluster } = findCluster(tx);
  tx.update("cluster", cluster);
  return null;
}

/** Records that unneeded data was removed from the repository. */
export function recordPrune({ tx, nowMs }: ControlContext): null {
  const cluster = findCluster(tx);
  if (!cluster.BackupRepository) return null;
  const BackupRepository = { ...cluster.BackupRepository, PrunedAt: timeText(nowMs) };
  tx.update("cluster", { ...cluster, BackupRepository });
  return null;
}

/**
 * Sets a volume's backup schedule and the rules for which snapshots to keep.
 * @throws FleetError invalid or not-found; conflict if no backup repository is set
 */
export function planBackups(
  { tx, nowMs }: ControlContext,
  { name, plan }: ControlArgs<"volume.plan-backups">,
): null {
  const { BackupPlan: old, ...volume } = findVolume(tx, name);
  const merged = { ...old, ...plan, Since: timeText(nowMs) };
  const kept = Object.entries({ ...old?.Keep, ...plan.Keep }).filter(([, count]) => count > 0);
  const wrong = kept.find(([, count]) => count > MAX_KEPT);
  if (wrong) throw new FleetError("invalid", `keep at most ${MAX_KEPT} snapshots of a kind`);
  const { Schedule, Zone, ExecLabel } = merged;
  const next: BackupPlan = {
    ...(Schedule ? { Schedule } : {}),
    ...(Zone ? { Zone } : {}),
    ...(kept.length > 0 ? { Keep: Object.fromEntries(kept) } : {}),
    ...(ExecLabel ? { ExecLabel } : {}),
    Since: merged.Since,
  };
  if (Schedule) {
    if (!findCluster(tx).BackupRepository) throw noRepository();
    if (cronRule(Schedule, Zone ?? "UTC").next(nowMs) === undefined) {
      throw new FleetError("invalid", `schedule "${Schedule}" is never due`);
    }
  }
  const isEmpty = Object.keys(next).length === 1;
  tx.update("volume", { ...volume, ...(isEmpty ? {} : { BackupPlan: next }) });
  return null;
}

/**
 * Starts a job that backs up a volume, restores it, or verifies its backup.
 * @throws FleetError conflict, invalid, not-found, unavailable
 */
export function startJob(
  context: ControlContext,
  { name, kind, nodeId, snapshot, scheduled = false }: ControlArgs<"volume.start-job">,
): { id: string } {
  const { tx, nowMs, newId } = context;
  const id = newId();
  const now = timeText(nowMs);
  const volume = kind === "backup" ? findVolume(tx, name) : volumeToFill(context, name);
  const plan = volume.BackupPlan;
  const isRound = scheduled && hasOwnHistories(tx, volume);
  const turn = isRound ? nextInRound(tx, volume, nowMs) : undefined;
  const chosen = nodeId ?? turn ?? (scheduled ? nodesInUse(tx, volume)[0] : undefined);
  const round = isRound && turn === undefined ? { RoundAt: now } : {};
  const begun = plan && kind === "backup"
    ? { ...volume, BackupPlan: { ...plan, ...round, Since: now } }
    : volume;
  try {
    const Job = jobFor(tx, volume, { id, kind, nodeId: chosen, snapshot, now });
    if (scheduled && !isRound) checkSameData(tx, volume, Job.NodeID);
    tx.update("volume", { ...begun, Job });
  } catch (error) {
    if (!scheduled) throw error;
    // A scheduled backup could not start. Record this as a failed backup, so that users find out.
    const result = { ID: id, NodeID: chosen ?? "", At: now, Problem: messageOf(error) };
    tx.update("volume", withPlaceBackup(tx, withResult(begun, "backup", result), result));
  }
  return { id };
}

/**
 * Checks that the node holds the same volume data that earlier backups were made from.
 * @throws FleetError conflict if the node's data might be different
 */
function checkSameData(view: View, { ID: name, BackupOf, Places }: Volume, nodeId: string): void {
  if (BackupOf === undefined || BackupOf === nodeId) return;
  // Also accept a node that has its own backup record. Such records are made while several nodes
  // each have their own data under this volume name.
  if (Places.some(({ NodeID, Backup }) => NodeID === nodeId && Backup !== undefined)) return;
  const word = shellWord(name);
  throw new FleetError(
    "conflict",
    `the data on ${
      nameOfNode(view, nodeId)
    } may not be what was backed up before: fleet volume restore ${word} restores the backup, fleet volume backup ${word} continues with the present data`,
  );
}

interface JobWish {
  readonly id: string;
  readonly kind: VolumeJob["Kind"];
  readonly nodeId: string | undefined;
  readonly snapshot: string | undefined;
  readonly now: string;
}

function jobFor(
  view: View,
  volume: Volume,
  { id, kind, nodeId, snapshot, now }: JobWish,
): VolumeJob {
  const name = volume.ID;
  if (!findCluster(view).BackupRepository) throw noRepository();
  if (volume.Job) throw new FleetError("conflict", `a ${volume.Job.Kind} of ${name} runs already`);
  if (volume.Move) throw new FleetError("conflict", `volume ${name} is being moved`);
  if (kind !== "backup" && !isSnapshotId(snapshot ?? "")) {
    throw new FleetError(
      "invalid",
      `"${snapshot ?? ""}" is not a snapshot: see fleet volume snapshots`,
    );
  }
  const NodeID = kind === "backup"
    ? backupNode(view, volume, nodeId)
    : nodeId ?? (kind === "check" ? checkNode(view, volume) : restoreNode(view, name));
  const node = find(view, "node", NodeID);
  if (node.Status.State !== "ready") {
    throw new FleetError("unavailable", `node ${nodeName(node)} is ${node.Status.State}`);
  }
  const problem = node.Description?.Volumes?.BackupProblem;
  if (problem !== undefined) {
    throw new FleetError("unavailable", `${nodeName(node)} cannot do this: ${problem}`);
  }
  return {
    ID: id,
    Kind: kind,
    NodeID,
    ...(snapshot === undefined ? {} : { Snapshot: snapshot }),
    StartedAt: now,
    Phase: "wait",
  };
}

/**
 * Chooses the node that verifies a backup. Prefers the node that made the last successful backup,
 * because the repository may be a folder that other nodes do not have.
 */
function checkNode(view: View, volume: Volume): string {
  const nodes = nodesForBackups(view);
  const node = nodes.find(({ ID }) => ID === goodBackup(volume)?.NodeID) ?? nodes[0];
  if (node) return node.ID;
  throw new FleetError("unavailable", "no node that answers can read backups");
}

/** Returns the volume to restore or check, and creates its record if there is none. */
function volumeToFill({ tx }: ControlContext, name: string): Volume {
  if (!isVolumeName(name)) throw new FleetError("invalid", `"${name}" is not a volume name`);
  checkManagersKnow(tx, "volumes");
  if (!tx.get("volume", name)) tx.create("volume", { ID: name, Places: [] });
  return tx.get("volume", name)!;
}

/**
 * Updates the volume records after the cluster's state was restored from a backup.
 *
 * The nodes may no longer hold the volume data that was last backed up. `BackupOf` is therefore set
 * to the empty string, which makes {@link checkSameData} refuse scheduled backups.
 *
 * Moves that are recorded as unfinished are dropped, because they may have completed since the
 * state was saved. Repeating such a move would overwrite the moved data with whatever is left on
 * the source node.
 */
export function doubtVolumes(tx: Transaction): void {
  for (const { Job: _, Move: __, ...volume } of [...tx.all("volume")]) {
    const Places = volume.Places.map(({ Backup: ___, ...place }) => place);
    tx.update("volume", { ...volume, Places, ...(volume.BackupPlan ? { BackupOf: "" } : {}) });
  }
}

/** Records the progress of a job. Returns false if the job has ended already. */
export function progressJob(
  { tx }: ControlContext,
  { name, id, job }: ControlArgs<"volume.job-progress">,
): boolean {
  const volume = tx.get("volume", name);
  if (volume?.Job?.ID !== id) return false;
  tx.update("volume", { ...volume, Job: { ...volume.Job, ...job } });
  return true;
}

/** Records the result of a volume's backup, restore or backup check, and ends that job. */
export function endJob(
  { tx, nowMs }: ControlContext,
  { name, id, result }: ControlArgs<"volume.job-ended">,
): null {
  const volume = tx.get("volume", name);
  if (volume?.Job?.ID !== id) return null;
  const { Job, ...rest } = volume;
  const { NodeID, Kind, Snapshot } = Job;
  const isGone = Kind === "backup" && !rest.Places.some((place) => place.NodeID === NodeID);
  const problem = result.Problem ??
    (isGone ? "its data disappeared while it was saved" : undefined);
  const whole: JobResult = {
    ID: id,
    NodeID,
    At: timeText(nowMs),
    ...(Snapshot === undefined ? {} : { Snapshot }),
    ...result,
    ...(problem === undefined ? {} : { Problem: sentence(problem) }),
    ...(result.Note === undefined ? {} : { Note: sentence(result.Note) }),
  };
  const ended = withResult(rest, Kind, whole);
  const next = Kind === "backup" ? withPlaceBackup(tx, ended, whole) : ended;
  const isRestored = Kind === "restore" && result.Problem === undefined;
  if (!isRestored) {
    tx.update("volume", next);
    return null;
  }
  // If this node held a standby copy of the volume, the restore has moved that copy aside. Remove
  // it from `Copies`.
  const Copies = (next.Copies ?? []).filter((copy) => copy.NodeID !== NodeID);
  tx.update("volume", {
    ...next,
    BackupOf: NodeID,
    Places: restoredPlaces(next, NodeID, nowMs),
    ...(next.Copies ? { Copies } : {}),
  });
  return null;
}

function withResult(volume: Volume, kind: VolumeJob["Kind"], result: JobResult): Volume {
  if (kind === "restore") return { ...volume, LastRestore: result };
  if (kind === "check") return { ...volume, LastCheck: result };
  const { GoodBackup: _, ...rest } = volume;
  const good = result.Problem === undefined ? undefined : goodBackup(volume);
  if (good) return { ...rest, LastBackup: result, GoodBackup: good };
  const BackupOf = result.Problem === undefined ? { BackupOf: result.NodeID } : {};
  return { ...rest, LastBackup: result, ...BackupOf };
}

/**
 * Records the last backup separately for each node, as long as tasks use the volume on several
 * nodes.
 */
function withPlaceBackup(view: View, volume: Volume, result: JobResult): Volume {
  const nodes = nodesInUse(view, volume);
  // When the volume is no longer in use on several nodes, the next successful backup removes the
  // per-node results. A failed backup keeps them, because they still show which nodes' data has
  // been backed up.
  if (nodes.length < 2 && result.Problem !== undefined) return volume;
  const Places = volume.Places.map((place) => {
    const { Backup: known, ...rest } = place;
    const Backup = place.NodeID === result.NodeID ? result : known;
    return Backup && nodes.length > 1 && nodes.includes(place.NodeID) ? { ...rest, Backup } : rest;
  });
  return { ...volume, Places };
}

/**
 * Returns the volume's `Places` (its per-node data records) after a restore to the node `nodeId`.
 * That node's record lists the slots that will use the restored data, so that their tasks start on
 * that node.
 */
function restoredPlaces({ Places }: Volume, nodeId: string, nowMs: number): VolumePlace[] {
  const Users = restoredSlots({ Places }, nodeId).map((Slot) => ({ Slot, At: timeText(nowMs) }));
  const others = Places.filter(({ NodeID }) => NodeID !== nodeId).map((place) => {
    const { NewerOn: _, ...rest } = place;
    return rest;
  });
  return [...others, {
    NodeID: nodeId,
    UsedAt: timeText(nowMs),
    ...(Users.length > 0 ? { Users } : {}),
  }];
}

/** Cancels a volume's backup, restore or backup check. @throws FleetError not-found */
export function cancelJob(
  context: ControlContext,
  { name }: ControlArgs<"volume.cancel-job">,
): null {
  const { Job } = findVolume(context.tx, name);
  if (!Job) {
    throw new FleetError("not-found", `no backup, restore or check of volume ${name} is running`);
  }
  return endJob(context, { name, id: Job.ID, result: { Problem: "it was cancelled" } });
}

/** Sanitizes and truncates a message from a node for storage and display. */
const sentence = (text: string) => printableSentence(text).slice(0, MAX_SENTENCE);

const noRepository = () =>
  new FleetError("conflict", "the cluster has no backup repository: fleet volume repository URL");
