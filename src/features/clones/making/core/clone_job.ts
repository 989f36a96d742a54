/** The leader's two writes for a clone: the start of its job, and the creation of its services. */
import { FleetError } from "@/src/base/errors.ts";
import type { Asker, ControlContext } from "@/src/core/control/context.ts";
import type { Settled } from "@/src/core/control/feature.ts";
import {
  newJob,
  storeJob,
  volumeToFill,
  withChange,
} from "@/src/features/backups/jobs/core/job_records.ts";
import { endJob } from "@/src/features/backups/jobs/core/job_ends.ts";
import { recordPart } from "@/src/features/backups/jobs/core/stack_job_results.ts";
import { restorerOf } from "@/src/features/backups/records/core/stack_records.ts";
import { type CloneKind, jobOfStack } from "@/src/features/backups/records/model/data_job.ts";
import { markClone } from "@/src/features/stacks/records/core/clone_records.ts";
import {
  type ServicesToRestore,
  storedStack,
} from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { stackOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { Blank } from "@/src/model/data/blank_data.ts";
import { timeText } from "@/src/model/meta.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Clone } from "@/src/model/stacks/clone.ts";
import { checkNameIsFree } from "../../records/clone_names.core.ts";
import type { CloneDraft, ClonePart } from "../../records/model/clone_draft.ts";
import { isBeingRemoved } from "../../records/model/leftover.ts";

export interface StartCall {
  readonly name: string;
  readonly kind: CloneKind;
  readonly clone: Clone;
  readonly parts: readonly ClonePart[];
  readonly job: CloneDraft["job"];
}

/** The stack's record with its mark comes first, so the name is taken and no plan is unsealed. */
export function startClone(
  context: ControlContext,
  call: StartCall,
  asker?: Asker,
): { id: string } {
  const { tx } = context;
  const { name, clone } = call;
  checkNameIsFree(tx, name, clone.Of);
  if (tx.get("leftover", name)) tx.remove("leftover", name);
  markClone(tx, clone);
  const job = {
    ...newJob(context, call.kind, asker),
    ...call.job,
    Stack: name,
    Parts: call.parts,
    ...(clone.Backup !== undefined && { Backup: clone.Backup, BackupAt: clone.At }),
  };
  storeJob(tx, job);
  return { id: job.ID };
}

export interface ApplyCall {
  readonly name: string;
  /** The job's id. */
  readonly id: string;
  /** The moment of the data. */
  readonly at: string;
  readonly revival: ServicesToRestore;
  /** The data that the backup leaves out, which begins as empty folders with their owners. */
  readonly blanks: readonly Blank[];
}

/** Creates the services, and records where their data is. An ordinary deployment judges them. */
export function applyClone(context: ControlContext, call: ApplyCall): null {
  const { tx, nowMs } = context;
  const { name } = call;
  const job = jobOfStack(tx, name);
  if (job?.ID !== call.id || job.Phase === "start") return null;
  storeJob(tx, withChange(job, { Phase: "start" }, nowMs));
  markClone(tx, { ...storedStack(tx, name)!.Clone!, Name: name, At: call.at });
  restorerOf(tx).revive(context, name, job.Author, call.revival);
  for (const part of job.Parts) recordPart(context, job, part, timeText(nowMs));
  for (const Blank of call.blanks) {
    tx.update("volume", { ...volumeToFill(context, Blank.Name), Blank });
  }
  if (job.Kind === "clone") endJob(context, { id: job.ID, result: {} });
  return null;
}

/** Refuses a service while its clone's data is being copied or deleted. */
export function refuseUnfinishedClone(
  { tx }: Pick<ControlContext, "tx">,
  Spec: ServiceSpec,
): Settled {
  const name = stackOf({ Spec });
  const job = jobOfStack(tx, name);
  if (job?.Kind === "clone" && job.Phase !== "start") {
    throw new FleetError("conflict", `the clone ${name} is being made: deploy it afterwards`);
  }
  if (isBeingRemoved(tx, name)) {
    throw new FleetError("conflict", `the clone ${name} is being removed: choose another name`);
  }
  return { stored: {}, warnings: [] };
}
