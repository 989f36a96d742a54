/** The one list of jobs, the rule on which of them share a stack, and the one way to cancel. */
import { compareText } from "../../base/compare_text.ts";
import { FleetError } from "../../base/errors.ts";
import { dataTitle } from "../../model/data/task_data.ts";
import {
  busyWith,
  type Job,
  type JobById,
  type JobByName,
  jobTitle,
  type Silence,
} from "../../model/job.ts";
import type { View } from "../../model/view.ts";
import type { ControlContext } from "./context.ts";
import { controlFeatures } from "./feature.ts";

export interface RunningJob extends Job {
  /** The id of another job that is only a step of this one. */
  readonly includes?: string | undefined;
  /** For a job that tasks carry out. The leader watches the calls of all others. */
  readonly silence?: (() => Silence | undefined) | undefined;
  /** Has the effect that `Cancel` names. */
  end(context: ControlContext): void;
}

declare module "./feature.ts" {
  interface ControlFeature {
    jobs?(view: View): Iterable<RunningJob>;
  }
}

/** Sorted by their titles. */
export function runningJobs(view: View): RunningJob[] {
  const all = controlFeatures(view).flatMap((feature) => [...feature.jobs?.(view) ?? []]);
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
