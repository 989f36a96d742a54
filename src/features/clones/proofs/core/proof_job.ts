/** The leader's writes for a proof: its start, its clone, and its end. */
import type { Asker, ControlContext } from "@/src/core/control/context.ts";
import { endJob } from "@/src/features/backups/jobs/core/job_ends.ts";
import { newJob, sentence, storeJob } from "@/src/features/backups/jobs/core/job_records.ts";
import { putStackBackups } from "@/src/features/backups/records/core/stack_records.ts";
import { type DataJob, jobOfStack } from "@/src/features/backups/records/model/data_job.ts";
import type { ProofResult } from "@/src/features/backups/records/model/proof.ts";
import { backupsOfStack } from "@/src/features/backups/records/model/stack_backup.ts";
import { markClone } from "@/src/features/stacks/records/core/clone_records.ts";
import { stackNames } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { PROOF_PREFIX } from "@/src/model/access/person.ts";
import { timeText } from "@/src/model/meta.ts";
import { type Clone, isProofClone } from "@/src/model/stacks/clone.ts";
import type { View } from "@/src/model/view.ts";
import { checkNameIsFree } from "../../records/clone_names.core.ts";
import type { CloneDraft, ClonePart } from "../../records/model/clone_draft.ts";
import { isBeingRemoved } from "../../records/model/leftover.ts";
import { removeClone } from "../../removal/remove_clone.core.ts";
import { unprovable } from "./data_verdict.ts";
import { whyTooLarge } from "./due_proofs.ts";
import { jobsOfKind } from "@/src/model/job.ts";

/** `Stack` is the name of the clone, so the job keeps no other job away from the app itself. */
export type ProofJob =
  & DataJob
  & Required<Pick<DataJob, "Stack" | "Proves" | "Backup" | "BackupAt">>;

/** What a proof has found. */
export type Verdict = Omit<ProofResult, "ID" | "At" | "Backup" | "BackupAt" | "ReadBytes">;

export const proofJobs = (view: View): ProofJob[] => jobsOfKind(view, ["proof"]) as ProofJob[];

/** The clones of proofs, also those that are being removed. */
export const proofClones = (view: View): string[] =>
  stackNames(view).filter((name) => isProofClone(view, name));

/** The clones whose job is gone, as in a cluster that has come from a backup. */
export const orphanedClones = (view: View): string[] =>
  proofClones(view).filter((name) => !jobOfStack(view, name) && !isBeingRemoved(view, name));

export interface ProofRequest {
  /** The app. */
  readonly name: string;
  readonly backup: string;
  readonly backupAt: string;
  readonly scheduled?: boolean;
}

/** A person's proof joins one of the same backup, and takes the place of a scheduled one. */
export function startProof(
  context: ControlContext,
  { name, backup, backupAt, scheduled }: ProofRequest,
  asker?: Asker,
): { id: string } {
  const { tx } = context;
  const same = proofJobs(tx).find(({ Backup }) => Backup === backup);
  if (same) return { id: same.ID };
  for (const other of proofJobs(tx).filter((job) => job.Scheduled || job.Proves === name)) {
    endJob(context, { id: other.ID, result: { Problem: "another proof has taken its place" } });
  }
  const fields = newJob(context, "proof", asker);
  const job: ProofJob = {
    ...fields,
    Stack: PROOF_PREFIX + fields.ID.slice(-8),
    Proves: name,
    Backup: backup,
    BackupAt: backupAt,
    Parts: [],
    ...(scheduled && { Scheduled: true }),
  };
  const tooLarge = scheduled && whyTooLarge(tx, savedBytes(tx, name));
  if (tooLarge) storeResult(context, job, unprovable(tooLarge));
  else storeJob(tx, job);
  return { id: job.ID };
}

const savedBytes = (view: View, stack: string): number =>
  backupsOfStack(view, stack)?.GoodBackup?.Bytes ?? 0;

export interface PlaceCall {
  readonly id: string;
  readonly clone: Clone;
  readonly parts: readonly ClonePart[];
  readonly job: CloneDraft["job"];
}

/** Gives the job its clone, once the nodes are chosen. Does nothing if the job has ended. */
export function placeProof({ tx }: ControlContext, call: PlaceCall): null {
  const job = proofJobs(tx).find(({ ID }) => ID === call.id);
  if (!job) return null;
  checkNameIsFree(tx, call.clone.Name, call.clone.Of);
  markClone(tx, call.clone);
  storeJob(tx, { ...job, ...call.job, Parts: call.parts });
  return null;
}

/** Stores the verdict, and ends the job. Does nothing if the job has ended. */
export function finishProof(
  context: ControlContext,
  { id, verdict }: { readonly id: string; readonly verdict: Verdict },
): null {
  const job = proofJobs(context.tx).find(({ ID }) => ID === id);
  if (!job) return null;
  storeResult(context, job, verdict);
  return endJob(context, { id, result: {} });
}

/** Every end of the job removes the clone. `problem` says why it has ended without a verdict. */
export function endProofJob(context: ControlContext, ended: DataJob, problem?: string): void {
  const job = ended as ProofJob;
  if (problem !== undefined) storeResult(context, job, { Outcome: "interrupted", Reason: problem });
  if (isProofClone(context.tx, job.Stack)) removeClone(context, job.Stack, { parts: job.Parts });
}

function storeResult({ tx, nowMs }: ControlContext, job: ProofJob, verdict: Verdict): void {
  const { ID, Backup, BackupAt, Proves: app } = job;
  const hasRead = job.Scheduled && job.Parts.length > 0;
  const result: ProofResult = {
    ID,
    At: timeText(nowMs),
    Backup,
    BackupAt,
    ...verdict,
    ...(verdict.Reason !== undefined && { Reason: sentence(verdict.Reason) }),
    ...(verdict.Log !== undefined && { Log: sentence(verdict.Log) }),
    ...(hasRead && { ReadBytes: savedBytes(tx, app) }),
  };
  putStackBackups(tx, app, {
    LastProof: result,
    ...(result.Outcome === "proven" && { GoodProof: result, FailedProof: undefined }),
    ...(result.Outcome === "failed" && { FailedProof: result }),
  });
}
