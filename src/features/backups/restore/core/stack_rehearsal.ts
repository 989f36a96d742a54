/**
 * Rehearses `fleet stack restore` with the person's rights, so that every refusal comes before
 * anything is stopped or replaced.
 */
import { authorised } from "@/src/core/access/changes.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { perform } from "@/src/core/control/perform.ts";
import type { Person } from "@/src/model/access/person.ts";
import { plainVolumes } from "@/src/model/data/plain_volumes.ts";
import { isDataName } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { servicesOf, stackOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { planStackRestore } from "./stack_restore_plan.ts";
import { fileWrites, specsToCreate, type Write } from "./state_writes.ts";
import type { StackBackup, StackRecord } from "../../records/model/stack_backup.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { lostImages } from "./lost_images.ts";
import { movesSince } from "./moved_project.ts";
import { movedRecord } from "./moved_record.ts";
import { type FoundFiles, NOTHING_FOUND } from "./project_parts.ts";
import { checkOwnData } from "./restore_rights.ts";
import type { StackDataPlan } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { rehearsal } from "@/src/features/volumes/jobs/core/rehearsal.ts";
import { dataParts, isProjectPart } from "../../records/model/project_parts.ts";
import { deployersReachHosts } from "@/src/core/access/host_access.ts";
import { convertRecord } from "../../records/core/old_records.ts";
import { jobOfStack, type JobPart } from "../../records/model/data_job.ts";

interface StackRestoreRequest {
  readonly name: string;
  readonly backup: Pick<StackBackup, "ID" | "Time">;
  readonly record: StackRecord;
  /** Undefined if the request comes from no account. It then has all rights. */
  readonly person: Person | undefined;
  readonly nowMs: number;
}

/** Whether the request is from a person with fewer rights than an administrator. */
export const isRestricted = (person: Person | undefined): person is Person =>
  person !== undefined && person.role !== "administrator";

/**
 * Returns the arguments that start the restore, the plan that the person reads first, and the
 * record with today's paths.
 * @throws FleetError forbidden, or the error with which the cluster refuses a service of the backup
 */
export function rehearseRestore(
  view: View,
  asSaved: StackRestoreRequest,
  found: FoundFiles = NOTHING_FOUND,
): { args: ControlArgs<"stack.restore">; plan: StackDataPlan; record: StackRecord } {
  const moved = movesSince(view, asSaved.record);
  const converted = convertRecord(view, movedRecord(view, asSaved.record, moved), asSaved.backup);
  const request = { ...asSaved, record: converted.record };
  const { name, backup, person } = request;
  const { record, warnings } = allowedParts(view, request);
  checkRecord(view, { ...request, record });
  const { after, specs } = rehearseServices(view, request);
  const plan = planStackRestore(view, after, record, found);
  const Warnings = [...plan.Warnings, ...warnings, ...converted.warnings];

  // For each service, the volumes that must have no driver options if the person is restricted.
  const plain = Object.fromEntries(specs.map(({ Name, Labels }) => [Name, plainVolumes(Labels)]));
  const args = {
    name,
    backup: backup.ID,
    backupAt: backup.Time,
    parts: plan.Parts,
    moved,
    unrestored: request.record.Parts.filter((saved) => !isAmong(plan.Parts, saved)).map((
      { Name },
    ) => Name),
    ...(converted.guessedPast && { guessedPast: converted.guessedPast }),
    ...(isRestricted(person) && { plain }),
  };
  // Rehearse the start of the job too, which throws if the cluster would refuse it.
  if (plan.Problems.length === 0) perform(rehearsal(view, request.nowMs), "stack.restore", args);
  const Problems = [...plan.Problems, ...lostImages(view, record)];
  return { args, plan: { Lines: plan.Lines, Warnings, Problems }, record };
}

/** A global service has parts of one name on several nodes, each in a snapshot of its own. */
const isAmong = (parts: readonly JobPart[], saved: StackRecord["Parts"][number]): boolean =>
  parts.some(({ Name, Snapshot }) => Name === saved.Name && Snapshot === saved.Snapshot);

/** Takes the project's files out of the record, if the person must not write to a host's folders. */
function allowedParts(
  view: View,
  { record, person }: StackRestoreRequest,
): { record: StackRecord; warnings: string[] } {
  const mayWrite = !isRestricted(person) || deployersReachHosts(view, person);
  const data = dataParts(record.Parts);
  // Without data, nothing would be left to restore. `checkRecord` then refuses the files.
  if (mayWrite || data.length === 0) return { record, warnings: [] };
  const warnings = record.Parts.filter(isProjectPart)
    .map(({ Name }) => `${Name} stays as it is: only an administrator restores a project's files`);
  return { record: { ...record, Parts: data }, warnings };
}

/** Checks that the record is this stack's, and that the person may replace its data. */
function checkRecord(view: View, request: StackRestoreRequest): void {
  const { name, record, person } = request;
  checkSound(request);
  if (!isRestricted(person)) return;
  for (const { Name } of record.Parts) checkOwnData(view, person, name, Name);
}

/** @throws FleetError invalid if the record is not this stack's */
export function checkSound(
  { name, backup, record }: Omit<StackRestoreRequest, "person" | "nowMs">,
): void {
  const isSound = record.Stack === name &&
    [...record.Parts, ...record.Blanks ?? []].every(({ Name }) => isDataName(Name)) &&
    record.State.Services.every((Spec) => stackOf({ Spec }) === name);
  if (!isSound) {
    throw new FleetError("invalid", `backup ${backup.ID} is damaged: choose another one`);
  }
}

/**
 * Replaces the stack's services by the backup's. Returns the resulting cluster and the new specs.
 */
export function rehearseServices(
  view: View,
  { name, record: { State }, person, nowMs }: Omit<StackRestoreRequest, "backup">,
): { after: View; specs: ServiceSpec[] } {
  const context = rehearsal(view, nowMs);
  const { tx } = context;
  // Makes one change with the person's rights, and returns its arguments as the leader gets them.
  const write = <W extends Write>({ method, args }: W): W["args"] => {
    const allowed = person ? authorised(tx, person, method, args) : args;
    perform(context, method, allowed);
    return allowed;
  };
  dropEarlierJob(view, tx, name);
  for (const { ID: id } of servicesOf(view, name)) {
    write({ method: "service.remove", args: { id } });
  }
  // `fileWrites` bring back the stack's networks, secrets and configs.
  for (const fileWrite of fileWrites(tx, name, State)) write(fileWrite);
  const specs = specsToCreate(tx, State)
    .map((spec) => write({ method: "service.create", args: { spec } }).spec);
  return { after: tx, specs };
}

/**
 * Removes the stack's earlier job from the rehearsal, because a new restore may take the place of
 * a stuck one. A job marks its services with a `Hold`, which would refuse the rehearsed changes.
 */
function dropEarlierJob(view: View, tx: ControlContext["tx"], stack: string): void {
  const job = jobOfStack(tx, stack);
  if (!job) return;
  for (const { Hold, ...withoutHold } of servicesOf(view, stack)) {
    if (Hold) tx.update("service", withoutHold);
  }
  tx.remove("job", job.ID);
}
