/** Writes a job's record, and keeps the reservations of its volumes in step with it. */
import { printableSentence } from "@/src/base/printable.ts";
import type { Asker, ControlContext } from "@/src/core/control/context.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { timeText } from "@/src/model/meta.ts";
import { reserve } from "@/src/features/volumes/jobs/core/reservations.ts";
import type { DataOnNode } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { type DataJob, type JobChange, makesClone } from "../../records/model/data_job.ts";
import type { JobKind } from "@/src/model/data/volume_backup.ts";
import { putJob } from "@/src/core/control/jobs.ts";

/** The maximum length of a stored message from a node, in characters. */
const MAX_SENTENCE = 1_000;

/** Sanitizes and truncates a message from a node for storage and display. */
export const sentence = (text: string): string => printableSentence(text).slice(0, MAX_SENTENCE);

export type NewJob = Pick<DataJob, "ID" | "Kind" | "StartedAt" | "Author" | "Phase">;

/** The first fields of every job. */
export function newJob(context: ControlContext, Kind: DataJob["Kind"], asker?: Asker): NewJob {
  return {
    ID: context.newId(),
    Kind,
    StartedAt: timeText(context.nowMs),
    Author: asker?.actor ?? "",
    Phase: "wait",
  };
}

/** Returns the volume to restore or check, and creates its record if there is none. */
export function volumeToFill({ tx }: ControlContext, name: string): Volume {
  return tx.get("volume", name) ?? tx.create("volume", { ID: name, Places: [] });
}

/**
 * Stores the job, and reserves its volumes, which keeps other jobs away from them.
 * @param stopped the parts whose data no task may use now
 */
export function storeJob(tx: Transaction, job: DataJob, stopped: readonly DataOnNode[] = []): void {
  putJob(tx, job);
  // A clone's volumes are new, and its original must never wait for it.
  if (makesClone(job)) return;
  const { ID, Stack, StartedAt, Phase, Parts } = job;
  const Kind = job.Kind as JobKind;
  const reservation = {
    ID,
    Kind,
    StartedAt,
    ...(Stack !== undefined && { Stack }),
    ...(Phase === "wait" && { Waits: true }),
    ...(job.Problem !== undefined && { IsStuck: true }),
  };
  reserve(tx, reservation, { parts: Parts, stopped, restores: Kind === "restore" });
}

/** The job after this change. Any progress ends a `Problem`. */
export function withChange(old: DataJob, change: JobChange, nowMs: number): DataJob {
  const { Problem: _oldProblem, StoppedAt = timeText(nowMs), ...kept } = old;
  const { Problem, Note, ...facts } = change;
  const job: DataJob = { ...kept, ...facts };
  const areTasksStopped = job.Phase === "stop" || job.Replacing;
  return {
    ...job,
    ...(areTasksStopped && { StoppedAt }),
    ...(Problem !== undefined && { Problem: sentence(Problem) }),
    ...(Note && { Note: sentence(Note) }),
  };
}
