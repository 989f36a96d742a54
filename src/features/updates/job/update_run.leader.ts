/** A `Run` is the leader's context for one step of a safe update or a rollback. */
import { FleetError } from "@/src/base/errors.ts";
import type { AnswerOf, ArgsOf, NodeCall } from "@/src/model/calls/node_call.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import type { FinalSteps } from "@/src/features/volumes/replace/calls/final_steps.ts";
import {
  callWithRetries,
  type JobLimits,
  type JobLink,
  onAllNodes,
} from "@/src/features/volumes/jobs/job_link.calls.ts";
import type { NodeShare } from "@/src/features/volumes/replace/model/replacement.ts";
import type { Progress } from "./model/progress.ts";
import { checkpointShares, sharesOfJob } from "./core/checkpoint_shares.ts";
import { type Job, updateJobOf } from "./model/update.ts";
import { CHECKPOINT_CALLS } from "@/src/features/volumes/checkpoints/checkpoint.model.ts";

/**
 * A call to a node is tried for 30 s, because nodes need that long to find a new leader. `stopMs`
 * is the time for the app's tasks to stop, in addition to their grace periods.
 */
export const limits: JobLimits = { attempts: 12, retryMs: 2_500, stopMs: 3 * 60_000 };

/** What the work on updates needs from the leader. */
export type LeaderParts = Pick<
  Leader,
  "store" | "clock" | "logger" | "ask" | "perform" | "jobWatch"
>;

export interface Run extends LeaderParts, Pick<JobLink, "watch" | "limits"> {
  readonly stack: string;
  readonly job: Job;
  /**
   * Replaces the data of a rollback on the nodes, and remembers how far that has got. It is the
   * same object in all steps of a job.
   */
  readonly final: FinalSteps;
  /** Aborts when the job has left its step, or this manager no longer leads. */
  readonly signal: AbortSignal;
}

/** Stores what the step has achieved, which may move the job to its next step. */
export async function report(
  { perform, stack: name, job }: Run,
  progress: Progress,
): Promise<void> {
  await perform("update.progress", { name, id: job.ID, progress });
}

/** Repeats a call after temporary failures. @throws FleetError invalid after `limitMs` */
export async function callWithin<C extends NodeCall>(
  link: JobLink,
  { nodeId, limitMs }: { readonly nodeId: string; readonly limitMs: number },
  call: C,
  args: ArgsOf<C>,
): Promise<AnswerOf<C>> {
  const timeout = new AbortController();
  const cancel = link.clock.after(
    limitMs,
    () => timeout.abort(new FleetError("invalid", "it took too long")),
  );
  const signal = AbortSignal.any([link.signal, timeout.signal]);
  return await callWithRetries({ ...link, signal }, nodeId, call, args).finally(cancel);
}

const HOUR_MS = 3_600_000;
/**
 * The time limit of each action on a checkpoint. `copy` runs while the app serves. `finish` keeps
 * the app stopped, and has only the last changes to copy. `check` tests that the copy exists, and
 * `drop` deletes it.
 */
const ACTION_MS = {
  copy: 24 * HOUR_MS,
  finish: HOUR_MS,
  check: 60_000,
  drop: HOUR_MS,
};

/**
 * Has each node with data of the stack carry out the action on its share of the checkpoint. The
 * first failure is thrown after all nodes have ended.
 */
export async function onCheckpoints(
  run: Omit<Run, "final">,
  action: keyof typeof ACTION_MS,
): Promise<void> {
  const { Parts, At: at, Until: until } = run.job.Before;
  await onAllNodes(run, checkpointShares(run.job.Before, at), ({ nodeId }) => {
    const names = Parts.filter(({ NodeID }) => NodeID === nodeId)
      .map(({ Name, SavedAs }) => SavedAs ?? Name);
    const args = { step: action, request: { stack: run.stack, names, at, until } };
    return callWithin(
      run,
      { nodeId, limitMs: ACTION_MS[action] },
      CHECKPOINT_CALLS.checkpoint,
      args,
    );
  });
}

/** For each node, the request to restore that node's data from the checkpoint. */
export function sharesToRestore(run: Run): NodeShare[] {
  // The store has the newer job: a person may have allowed a stuck rollback to overwrite data.
  const stored = updateJobOf(run.store, run.stack);
  return sharesOfJob(stored?.ID === run.job.ID ? stored : run.job, run.clock.now());
}
