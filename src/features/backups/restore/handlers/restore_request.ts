/**
 * Handles a request to restore a whole stack. It chooses the backup, reads that backup's record
 * from the repository, and rehearses the restore without storing anything.
 */
import type { Backend } from "@/src/api/backend.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { Person } from "@/src/model/access/person.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import {
  recordFrom,
  type RecordSeal,
  type StackBackup,
  type StackRecord,
  type StackRestoreAnswer,
} from "../../records/model/stack_backup.ts";
import { shortResticId } from "../../repository/model/restic_ids.ts";
import { choiceText, lossText, unusual } from "../../records/model/losses.ts";
import {
  isPartialAmong,
  partialChoiceText,
  partialWarning,
} from "../../records/model/missing_parts.ts";
import { askAnyNode } from "../../repository/handlers/read_repository.ts";
import { roomForRestore } from "./room_in_plans.ts";
import { examineFiles } from "./staying_files.ts";
import { rehearseRestore } from "../core/stack_rehearsal.ts";
import { checkNoOtherBackups } from "../core/other_backups.ts";
import { clusterOf } from "@/src/model/view.ts";
import { damagedChoiceText, damagedWarning } from "../../records/model/damage_words.ts";
import type { StackDataPlan } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { haveSameOrigin, rivalsText } from "../../records/model/backup_origin.ts";

interface RestoreRequest {
  readonly name: string;
  /** The stack's backups that the person may restore, newest first. */
  readonly backups: readonly StackBackup[];
  /** The beginning of the id of the backup to restore; empty for the newest backup. */
  readonly wanted: string;
  readonly person: Person | undefined;
  readonly recordSeal: RecordSeal;
}

interface PlannedRestore<Answer extends StackDataPlan> {
  readonly answer: Answer;
  /** The arguments of the control method `stack.restore`, which starts the job. */
  readonly args: ReturnType<typeof rehearseRestore>["args"];
  /** Set if the plan was made without a majority of managers. */
  readonly stale: boolean;
}

/** @param own acts with the rights of the node itself, and not with those of the person */
export async function planStackRestore(
  own: Backend,
  { name, backups, wanted, person, recordSeal }: RestoreRequest,
  signal: AbortSignal,
): Promise<PlannedRestore<StackRestoreAnswer> & { readonly record: StackRecord }> {
  if (backups.length === 0) await own.read((view) => checkNoOtherBackups(view, name), signal);
  const backup = chosenBackup(backups, name, wanted);
  const saved = await readRecord(own, backup, recordSeal, signal);
  const request = { name, backup, record: saved, person, nowMs: Date.now() };
  const { value: draft } = await own.read((view) => rehearseRestore(view, request), signal);
  const found = await examineFiles(own, draft.args.parts, draft.record, signal);
  const { value: { args, plan: rehearsed, record }, stale } = await own.read(
    (view) => rehearseRestore(view, request, found),
    signal,
  );
  const Warnings = [...rehearsed.Warnings, ...backup.Damaged ? [damagedWarning(backup.ID)] : []];
  const isChosen = wanted !== "";
  const plan = withLosses({ ...rehearsed, Warnings }, backup, isChosen);
  const answer = { Backup: backup, ...withMissing(plan, backup, isChosen ? [] : backups) };
  return { answer, record, args, stale };
}

/** Has a node read the backup's record, and decrypts it. */
export async function readRecord(
  own: Backend,
  backup: StackBackup,
  recordSeal: RecordSeal,
  signal: AbortSignal,
): Promise<StackRecord> {
  // The repository's settings have the passwords that decrypt the record.
  const { value: passwords } = await own.read((view) => clusterOf(view)?.BackupRepository, signal);
  const readPiece = (offset: number) =>
    askAnyNode(
      own,
      BACKUP_CALLS["backup-recall"],
      { snapshot: backup.ID, piece: { offset } },
      signal,
    );
  return await recordFrom(readPiece, recordSeal, passwords);
}

/** Adds to a plan without problems whether the nodes have room for the data. */
export async function previewRestore<Answer extends StackDataPlan>(
  own: Backend,
  { answer, args }: PlannedRestore<Answer>,
  signal: AbortSignal,
): Promise<Answer> {
  if (answer.Problems.length > 0) return answer;
  const parts = args.parts.map((part) => ({ ...part, Time: args.aside }));
  const room = await roomForRestore(own, { ...args, parts }, signal);
  return { ...answer, ...room, Warnings: [...answer.Warnings, ...room.Warnings] };
}

/** @throws FleetError unavailable; conflict if the plan has problems */
export async function startRestore<Answer extends StackDataPlan>(
  own: Backend,
  { answer, args, stale }: PlannedRestore<Answer>,
  overwrite: boolean | undefined,
  signal: AbortSignal,
): Promise<Answer> {
  if (stale) throw new FleetError("unavailable", "no majority of managers answers: try again");
  if (answer.Problems.length > 0) throw new FleetError("conflict", answer.Problems.join("; "));
  const { id } = await own.call(
    "stack.restore",
    { ...args, ...(overwrite && { overwrite }) },
    signal,
  );
  return { ...answer, ID: id };
}

/** The newest backup that is neither damaged nor partial, and is from the cluster of `newest`. */
function lastWhole(backups: readonly StackBackup[], newest: StackBackup): StackBackup | undefined {
  return backups.find((backup) =>
    !backup.Damaged && !isPartialAmong(backups, backup) && haveSameOrigin(backup, newest)
  );
}

/**
 * The backup whose id begins with `wanted`, or the newest if `wanted` is empty.
 * @throws FleetError not-found, invalid, conflict
 */
export function chosenBackup(
  backups: readonly StackBackup[],
  stack: string,
  wanted: string,
): StackBackup {
  // Backups are listed with short ids of 8 characters, but a person can give a longer one.
  const [found, other] = backups
    .filter(({ ID, Rival }) => wanted === "" ? !Rival : ID.startsWith(shortResticId(wanted)));
  if (other && wanted !== "") {
    throw new FleetError("invalid", `several backups begin with ${wanted}: give the whole id`);
  }
  if (found?.Damaged && wanted === "") {
    const whole = lastWhole(backups, found);
    throw new FleetError("conflict", damagedChoiceText(found.ID, whole, "--backup"));
  }
  if (found) return found;
  if (wanted === "" && backups.length > 0) {
    const choice = `choose one of fleet stack backups ${stack} with --backup`;
    throw new FleetError("conflict", rivalsText(`the stack ${stack}`, choice));
  }
  const backup = wanted === "" ? "backup" : `backup ${wanted}`;
  throw new FleetError(
    "not-found",
    `the repository has no ${backup} of the stack ${stack}: see fleet stack backups`,
  );
}

/**
 * Adds to the plan the data that was lost before this backup. An unusual loss is a problem, which
 * refuses the restore, unless the person has chosen the backup by its id. Otherwise losses are
 * warnings.
 */
function withLosses<P extends StackDataPlan>(
  plan: P,
  { ID, Lost = [] }: StackBackup,
  isChosen: boolean,
): P {
  const unusualLosses = unusual(Lost);
  if (isChosen || unusualLosses.length === 0) {
    return { ...plan, Warnings: [...Lost.map(lossText), ...plan.Warnings] };
  }
  return { ...plan, Problems: [choiceText(unusualLosses, "--backup", ID), ...plan.Problems] };
}

/**
 * Adds to the plan that the backup is partial, which means that it lacks some volumes or folders.
 * That is a problem if one of the `alternatives` is whole, and otherwise a warning.
 * @param alternatives empty if the person has chosen the backup by its id
 */
function withMissing<P extends StackDataPlan>(
  plan: P,
  backup: StackBackup,
  alternatives: readonly StackBackup[],
): P {
  if (!backup.Missing) return plan;
  const whole = lastWhole(alternatives, backup);
  return whole && isPartialAmong(alternatives, backup)
    ? { ...plan, Problems: [partialChoiceText(backup, whole.ID, "--backup"), ...plan.Problems] }
    : { ...plan, Warnings: [partialWarning(backup), ...plan.Warnings] };
}
