/** The table of jobs: how a row is stored and listed, which jobs share a stack, and cancelling. */
import { compareText } from "../../base/compare_text.ts";
import { FleetError } from "../../base/errors.ts";
import { dataTitle } from "../../model/data/task_data.ts";
import { busyWith, type Job, type JobById, type JobByName, jobTitle } from "../../model/job.ts";
import type { View } from "../../model/view.ts";
import type { ControlContext } from "./context.ts";
import { controlFeatures } from "./feature.ts";
import type { KindSchema, NewRow, Silence, StoredJob } from "../../model/stored_job.ts";
import type { Sight } from "../../model/access/sight.ts";
import type { Transaction } from "../store/transaction.ts";

export interface RunningJob extends Job {
  /** The id of another job that is only a step of this one. */
  readonly includes?: string | undefined;
  /** For a job that tasks carry out. The leader watches the calls of all others. */
  readonly silence?: (() => Silence | undefined) | undefined;
  /** Has the effect that `Cancel` names. */
  end(context: ControlContext): void;
}

/** A job in the words of the list of jobs. */
export type JobDescription = Omit<RunningJob, "ID" | "end">;

/** What a feature declares for the rows of one or several kinds. */
export interface JobRules<Row extends StoredJob = StoredJob> {
  readonly schema: KindSchema;
  /** A job without a description is in no list, holds up no other, and cannot be cancelled. */
  describe?(view: View, job: Row): JobDescription | undefined;
  /** Has the effect that the description's `Cancel` names. A kind that always refuses has none. */
  cancel?(context: ControlContext, job: Row): void;
  /** What a limited account sees of a row. By default it sees the jobs of its stacks. */
  show?(job: Row, sight: Sight): Row | undefined;
}

declare module "./feature.ts" {
  interface ControlFeature {
    readonly jobKinds?: readonly JobRules[];
  }
}

export function rulesOf(view: View, { Kind }: StoredJob): JobRules {
  return controlFeatures(view).flatMap(({ jobKinds = [] }) => jobKinds)
    .find(({ schema }) => schema.entries.Kind.options.includes(Kind))!;
}

/** Creates or replaces the job's row. Its `Stall` stays, because only the leader's watch sets that. */
export function putJob(tx: Transaction, { Stall: _, ...job }: NewRow<StoredJob>): void {
  const stored = tx.get("job", job.ID);
  if (!stored) return void tx.create("job", job);
  const { Version, CreatedAt, UpdatedAt, Stall } = stored;
  tx.update("job", { ...job, Version, CreatedAt, UpdatedAt, ...(Stall && { Stall }) });
}

function listed(view: View, job: StoredJob): RunningJob | undefined {
  const rules = rulesOf(view, job);
  const description = rules.describe?.(view, job);
  return description &&
    { ID: job.ID, ...description, end: (context) => rules.cancel?.(context, job) };
}

/** Sorted by their titles. */
export function runningJobs(view: View): RunningJob[] {
  const all = [...view.all("job")].flatMap((job) => listed(view, job) ?? []);
  const steps = new Set(all.map(({ includes }) => includes));
  return all.filter(({ ID }) => !steps.has(ID))
    .map((job) =>
      job.includes ? { ...job, silence: all.find(({ ID }) => ID === job.includes)?.silence } : job
    )
    .sort((a, b) => compareText(jobTitle(a), jobTitle(b)));
}

/**
 * The job that keeps a new job of the whole stack from starting. A stack has one job, apart from
 * its deployment: a person's backup, restore or update does not wait for that. A move does, because
 * a task that stops for it would count as a failure. Nothing waits for a proof, which only uses a backup.
 */
export function jobInTheWay(
  view: View,
  stack: string,
  wanted: Job["Kind"] | "scheduled",
): Job | undefined {
  return runningJobs(view).find(({ Stack, Kind }) =>
    Stack === stack && Kind !== "removal" && Kind !== "proof" &&
    (Kind !== "deployment" || wanted === "move" || wanted === "scheduled") &&
    // The same move again joins the first.
    !(Kind === "move" && wanted === "move")
  );
}

/** @throws FleetError conflict, unavailable */
export function checkStackFree(view: View, stack: string, wanted: Job["Kind"]): void {
  const job = jobInTheWay(view, stack, wanted);
  if (job) throw busyWith(job, wanted);
}

/** @throws FleetError not-found; conflict if the job must finish */
export function cancelJob(
  context: ControlContext,
  choice: JobById | JobByName,
): { effect: string } {
  const job = "job" in choice ? jobById(context.tx, choice) : jobByName(context.tx, choice);
  if ("Refusal" in job.Cancel) throw new FleetError("conflict", job.Cancel.Refusal);
  job.end(context);
  return { effect: job.Cancel.Effect };
}

function jobById(view: View, { name, job: id }: JobById): RunningJob {
  const job = runningJobs(view).find(({ ID }) => ID === id);
  if (!job) throw new FleetError("not-found", `the job of ${name} has ended already`);
  return job;
}

function jobByName(view: View, { name, of, kinds }: JobByName): RunningJob {
  const named = runningJobs(view)
    .filter(({ Stack, Names }) => of === "stack" ? Stack === name : Names?.includes(name));
  const [job] = kinds.flatMap((kind) => named.filter(({ Kind }) => Kind === kind));
  if (job) return job;
  // The list of volumes shows a safe update as the backup or the restore of its checkpoint.
  const update = named.find(({ Kind }) => Kind === "update" || Kind === "rollback");
  if (update && of === "volume") throw busyWith(update);
  const wanted = new Intl.ListFormat("en-GB", { type: "disjunction" }).format(kinds);
  const subject = of === "stack" ? name : dataTitle(name);
  throw new FleetError("not-found", `no ${wanted} of ${subject} is running`);
}
