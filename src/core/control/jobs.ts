/** The one list of jobs, the rule on which of them share a stack, and the one way to cancel. */
import { compareText } from "../../base/compare_text.ts";
import { FleetError } from "../../base/errors.ts";
import { busyWith, type Job, jobTitle, type Silence } from "../../model/job.ts";
import type { View } from "../../model/view.ts";
import type { ControlContext } from "./context.ts";
import { controlFeatures } from "./feature.ts";

export interface RunningJob extends Job {
  /** The id of another job that is only a step of this one. */
  readonly includes?: string | undefined;
  /** The control method that cancels the job. */
  readonly method: CancelMethodName;
  /** For a job that tasks carry out. The leader watches the calls of all others. */
  readonly silence?: (() => Silence | undefined) | undefined;
  /** Has the effect that `Cancel` names. */
  end(context: ControlContext): void;
}

type CancelMethodName = "job.cancel" | "stack.cancel" | "stack.cancel-move" | "volume.cancel";

/** With `job`, it cancels only the job with this id. */
export interface CancelMethod {
  args: { name: string; job?: string };
  result: { effect: string };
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
 * a task that stops for it would count as a failure.
 */
export function jobInTheWay(
  view: View,
  stack: string,
  wanted: Job["Kind"] | "scheduled",
): Job | undefined {
  return runningJobs(view).find(({ Stack, Kind }) =>
    Stack === stack && Kind !== "removal" &&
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

/**
 * Makes the handler of a method that finds its job by a stack's or a volume's name.
 * The handler throws `none` without such a job, and a conflict if the job must finish.
 */
export function cancelling(
  of: "stack" | "volume",
  kinds: readonly Job["Kind"][],
  none: (name: string, view: View) => FleetError,
): (context: ControlContext, args: CancelMethod["args"]) => CancelMethod["result"] {
  return (context, { name, job: id }) => {
    const named = runningJobs(context.tx).filter(({ ID, Stack, Names }) =>
      (of === "stack" ? Stack === name : Names?.includes(name)) && (id ?? ID) === ID
    );
    const [job] = kinds.flatMap((kind) => named.filter(({ Kind }) => Kind === kind));
    if (!job) throw none(name, context.tx);
    return cancel(context, job);
  };
}

/** @throws FleetError conflict if the job must finish */
export function cancel(context: ControlContext, job: RunningJob): CancelMethod["result"] {
  if ("Refusal" in job.Cancel) throw new FleetError("conflict", job.Cancel.Refusal);
  job.end(context);
  return { effect: job.Cancel.Effect };
}
