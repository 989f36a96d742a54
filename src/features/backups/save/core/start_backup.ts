/**
 * Starts the backup of a volume, by storing its job; the leader then carries it out.
 * The job also covers all volumes and folders that must be saved at the same moment.
 */
import { factsOf, messageOf } from "@/src/base/errors.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { nextBackupMs } from "@/src/core/data/jobs/backup_state.ts";
import { nextInRound } from "../../schedules/core/due_backups.ts";
import { backupNode, hasOwnHistories, nodesInUse } from "../../records/core/backup_nodes.ts";
import { savedTogether } from "@/src/core/data/failover/companions.ts";
import { slotsOn } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { refusedParts, type SortedParts, sortParts } from "./missing_parts.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { findCluster } from "@/src/core/control/lookup.ts";
import { noRepository } from "../../repository/core/repository_access.ts";
import { withBackupResult } from "../../records/core/backup_results.ts";
import { findVolume } from "@/src/features/volumes/inventory/core/volume_records.ts";
import { checkIdle, reservationOf } from "@/src/core/data/jobs/reservation.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { checkFewNames, checkSameData } from "../../jobs/core/job_checks.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { checkPresent, workingNode } from "@/src/features/volumes/jobs/core/job_checks.ts";
import { type NewJob, storeJob } from "../../jobs/core/job_records.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";

interface BackupStart {
  readonly job: NewJob;
  /** The volume that the request names. */
  readonly name: string;
  readonly scheduled: boolean;
  /** The node whose data to save, if the request or the schedule has chosen one. */
  readonly nodeId: string | undefined;
  /** Set if this backup begins a new round, because the last round has visited all nodes. */
  readonly opensRound: boolean;
  readonly nowMs: number;
}

/** A scheduled backup that cannot start is recorded as failed, so that people find out. */
export function startBackup(
  { tx, nowMs }: ControlContext,
  request: ControlArgs<"volume.start-job">,
  job: NewJob,
): void {
  const volume = findVolume(tx, request.name);
  const { name, scheduled = false } = request;
  const turn = scheduled ? scheduledTurn(tx, volume, nowMs) : undefined;
  const start: BackupStart = {
    job,
    name,
    scheduled,
    nodeId: request.nodeId ?? turn?.nodeId,
    opensRound: turn?.opensRound ?? false,
    nowMs,
  };
  try {
    storeBackupJob(tx, volume, start);
  } catch (error) {
    if (!scheduled) throw error;
    recordFailedStart(tx, volume, start, error);
  }
}

/**
 * Chooses the node whose data a schedule saves now. If several nodes have data of their own, the
 * schedule saves them one by one, in a "round".
 */
function scheduledTurn(
  view: View,
  volume: Volume,
  nowMs: number,
): Pick<BackupStart, "nodeId" | "opensRound"> {
  const savesInRounds = hasOwnHistories(view, volume);
  const nextNodeId = savesInRounds ? nextInRound(view, volume, nowMs) : undefined;
  if (nextNodeId !== undefined) return { nodeId: nextNodeId, opensRound: false };
  return { nodeId: nodesInUse(view, volume)[0], opensRound: savesInRounds };
}

function recordFailedStart(
  tx: Transaction,
  volume: Volume,
  start: BackupStart,
  error: unknown,
): void {
  const failure = {
    ID: start.job.ID,
    NodeID: start.nodeId ?? "",
    At: start.job.StartedAt,
    ...(factsOf(error)?.isOtherData && { Reason: "other-data" as const }),
    Problem: messageOf(error),
  };
  tx.update("volume", withBackupResult(tx, withRestartedPlan(tx, volume, start), failure));
}

/**
 * Stores the job for all volumes that must be saved together with the `named` one. A "partial"
 * backup leaves out the parts that fail {@link checkSound}. If the backup cannot be partial, every
 * part must pass that check.
 */
function storeBackupJob(tx: Transaction, named: Volume, start: BackupStart): void {
  const { name, scheduled } = start;
  if (!findCluster(tx).BackupRepository) throw noRepository();
  const NodeID = backupNode(tx, named, start.nodeId);
  workingNode(tx, NodeID);
  const together = savedTogether(tx, name, NodeID).map((other) => findVolume(tx, other));
  const hasOtherJob = together.some(reservationOf);
  // A scheduled backup stays due, and starts after the other job.
  if (scheduled && hasOtherJob) return;
  const { sound, missing: Missing } = sortVolumeParts(tx, name, NodeID, scheduled);
  const toSave = together.filter(({ ID }) => sound.some(({ Name }) => Name === ID));
  const mayBePartial = isWorthSaving(toSave, start);
  for (const volume of together) {
    // This throws if another job has the volume.
    checkIdle(volume);
    if (!mayBePartial) checkSound(tx, volume, NodeID, scheduled);
  }
  checkFewNames(toSave.map(({ ID }) => ID));
  for (const volume of together) tx.update("volume", withRestartedPlan(tx, volume, start));
  storeJob(tx, {
    ...start.job,
    Parts: sound.toSorted((a, b) => a.Name < b.Name ? -1 : 1),
    ...(Missing.length > 0 && { Missing }),
    ...(scheduled && { Scheduled: true }),
  });
}

/** A schedule saves whatever it can. A person's backup must at least save the volume they named. */
function isWorthSaving(volumes: readonly Volume[], { name, scheduled }: BackupStart): boolean {
  return scheduled ? volumes.length > 0 : volumes.some(({ ID }) => ID === name);
}

/** The schedule of each saved volume starts anew, so that one backup serves all their schedules. */
function withRestartedPlan(view: View, volume: Volume, start: BackupStart): Volume {
  const plan = volume.BackupPlan;
  if (!plan) return volume;
  const Since = start.job.StartedAt;
  if (!hasOwnHistories(view, volume)) return { ...volume, BackupPlan: { ...plan, Since } };
  // With data on several nodes, only a new round restarts the schedule. Otherwise one node's
  // retries would put off all other backups.
  const isDue = (nextBackupMs(volume, timeMs(plan.Since)) ?? Infinity) <= start.nowMs;
  const beginsRound = isDue || (volume.ID === start.name && start.opensRound);
  return beginsRound ? { ...volume, BackupPlan: { ...plan, RoundAt: Since, Since } } : volume;
}

/** Splits the parts of the volume's next backup on a node into sound ones and missing ones. */
export function sortVolumeParts(
  view: View,
  name: string,
  NodeID: string,
  isScheduled: boolean,
): SortedParts<StackPart> {
  const parts = savedTogether(view, name, NodeID)
    .map((Name) => ({ Name, NodeID, Slots: slotsOn(view, Name, NodeID) }));
  const check = ({ Name }: StackPart) =>
    checkSound(view, findVolume(view, Name), NodeID, isScheduled);
  return sortParts(view, parts, refusedParts(view, parts, check));
}

/**
 * Throws unless the part is "sound": its data is on the node. For a scheduled backup, it must also
 * be the data that earlier backups have saved.
 */
function checkSound(view: View, volume: Volume, nodeId: string, isScheduled: boolean): void {
  checkPresent(view, volume, nodeId);
  if (isScheduled) checkSameData(view, volume, nodeId);
}
