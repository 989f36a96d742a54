/**
 * Starts the backups of whole stacks. Starting only checks the request, stores the job,
 * and reserves its volumes; the leader then carries the job out.
 */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import type { Asker, ControlContext } from "@/src/core/control/context.ts";
import { findCluster } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { View } from "@/src/model/view.ts";
import { backupCover } from "../../schedules/core/covered_data.ts";
import {
  absentGlobalParts,
  notReadyText,
  refusedParts,
  type SortedParts,
  sortParts,
  uncoveredParts,
} from "./missing_parts.ts";
import {
  checkStackExists,
  namesOf,
  stackDatasets,
} from "@/src/features/volumes/inventory/core/stack_data.ts";
import { noRepository } from "../../repository/core/repository_access.ts";
import { checkParts, checkSameData } from "../../jobs/core/job_checks.ts";
import { findVolume } from "@/src/features/volumes/inventory/core/volume_records.ts";
import { checkIdle, reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { checkStackFree, jobInTheWay } from "@/src/core/control/jobs.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { putStackBackups } from "../../records/core/stack_records.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { checkPresent, workingNode } from "@/src/features/volumes/jobs/core/job_checks.ts";
import { dataParts, isProjectPart } from "../../records/model/project_parts.ts";
import { newJob, sentence, storeJob } from "../../jobs/core/job_records.ts";
import { checkIsNoClone } from "@/src/model/stacks/clone.ts";

/**
 * A scheduled backup that cannot start is recorded as failed, so that people find out.
 * @throws FleetError conflict, invalid, not-found, unavailable
 */
export function startStackBackup(
  context: ControlContext,
  { name, scheduled = false }: ControlArgs<"stack.backup">,
  asker?: Asker,
): { id: string } {
  const { tx } = context;
  checkStackExists(tx, name);
  // Its files name the original's data, and a restore could bring them back without the seal.
  checkIsNoClone(tx, name, "has no backups");
  const job = newJob(context, "backup", asker);
  const { ID, StartedAt } = job;
  const { sound: Parts, missing: Missing } = sortStackParts(tx, name, scheduled);
  const volumes = dataParts(Parts).map(({ Name }) => findVolume(tx, Name));
  // A scheduled backup gives way to other work on the stack or its volumes. Nothing is stored under
  // the returned id: the backup stays due, and starts after that work.
  if (scheduled && (jobInTheWay(tx, name, "scheduled") || volumes.some(reservationOf))) {
    return { id: ID };
  }
  try {
    checkBackupCanStart(tx, name, Parts, scheduled);
  } catch (error) {
    if (!scheduled) throw error;
    const LastBackup = { ID, At: StartedAt, Problem: sentence(messageOf(error)) };
    putStackBackups(tx, name, { TriedAt: StartedAt, LastBackup });
    return { id: ID };
  }
  putStackBackups(tx, name, { TriedAt: StartedAt });
  storeJob(tx, {
    ...job,
    Stack: name,
    Parts,
    LeftOut: leftOutNames(tx, name),
    ...(Missing.length > 0 && { Missing }),
    ...(scheduled && { Scheduled: true }),
  });
  return { id: ID };
}

/** @throws FleetError conflict, invalid, not-found, unavailable */
function checkBackupCanStart(
  tx: Transaction,
  stack: string,
  soundParts: readonly StackPart[],
  isScheduled: boolean,
): void {
  checkStackFree(tx, stack, "backup");
  if (!findCluster(tx).BackupRepository) throw noRepository();
  if (soundParts.length === 0) {
    // `backupCover` lists all parts that the backup should save. The first unsound one throws.
    const { parts, uncovered } = backupCover(tx, stack);
    for (const part of parts) checkSound(tx, part, isScheduled);
    const [unsavable] = uncoveredParts(stack, uncovered);
    if (unsavable) throw new FleetError("invalid", unsavable.Problem);
    throw new FleetError("not-found", `the stack ${stack} has no data to back up on any node`);
  }
  for (const { Name } of dataParts(soundParts)) checkIdle(findVolume(tx, Name));
  checkParts(tx, stack, soundParts);
}

/** The stack's volumes and folders that its backups do not cover. */
function leftOutNames(view: View, stack: string): string[] {
  const names = new Set(stackDatasets(view, stack).map(({ name }) => name));
  const covered = namesOf(backupCover(view, stack).parts);
  return [...names].filter((name) => !covered.includes(name));
}

/** Splits the parts of the stack's next backup into the sound ones and those that it would lack. */
export function sortStackParts(
  view: View,
  stack: string,
  isScheduled: boolean,
): SortedParts<StackPart> {
  const { parts, uncovered } = backupCover(view, stack);
  const refused = refusedParts(view, parts, (part) => checkSound(view, part, isScheduled));
  const { sound, missing } = sortParts(view, parts, refused);
  const absent = absentGlobalParts(view, stack, namesOf(parts));
  return { sound, missing: [...missing, ...absent, ...uncoveredParts(stack, uncovered)] };
}

/** @throws FleetError conflict, unavailable */
function checkSound(view: View, part: StackPart, isScheduled: boolean): void {
  const { Name, NodeID } = part;
  if (!isReady(view, NodeID)) throw new FleetError("unavailable", notReadyText(view, part));
  if (!isProjectPart(part)) {
    const volume = view.get("volume", Name)!;
    checkPresent(view, volume, NodeID);
    if (isScheduled) checkSameData(view, volume, NodeID);
  }
  // This throws if the node cannot run a backup.
  workingNode(view, NodeID);
}
