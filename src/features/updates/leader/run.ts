/** One job on this leader, with its requests to the nodes. */
import { FleetError, kindOf, messageOf } from "../../../base/errors.ts";
import { isTemporary, retry } from "../../../base/retry.ts";
import { nameOfNode } from "../../../core/data/reasons.ts";
import type { NodeCallOptions, NodeLink } from "../../../model/call_node.ts";
import { callNode } from "../../../model/call_node.ts";
import type { Leader } from "../../../roles/manager/cluster_work.ts";
import type { CheckpointStep } from "../../volumes/model/checkpoint.ts";
import { DATA_CALLS } from "../../volumes/model/data_calls.ts";
import type { Progress } from "../core/update_methods.ts";
import type { Job } from "../model/update.ts";

/** Nodes need this long to find a new leader. */
const [ATTEMPTS, RETRY_MS] = [12, 2_500];

export type Parts = Pick<Leader, "store" | "clock" | "logger" | "ask" | "perform" | "jobWatch">;

export interface Run extends Parts, Pick<NodeLink, "watch"> {
  readonly stack: string;
  readonly job: Job;
  /** Aborts when the job has left its step, or this manager no longer leads. */
  readonly signal: AbortSignal;
}

export const patiently = <T>({ clock, signal }: Run, act: () => Promise<T>): Promise<T> =>
  retry(act, {
    ...{ clock, signal, isWorthRetry: isTemporary },
    ...{ limit: { attempts: ATTEMPTS }, pauseMs: RETRY_MS },
  });

export async function report(
  { perform, stack: name, job }: Run,
  progress: Progress,
): Promise<void> {
  await perform("update.progress", { name, id: job.ID, progress });
}

/** @throws FleetError that names the node; invalid after `limitMs`, so that no retry follows */
export async function onNode<T>(
  { store, clock, signal: caller }: Run,
  { nodeId, limitMs }: { readonly nodeId: string; readonly limitMs: number },
  act: (options: NodeCallOptions) => Promise<T>,
): Promise<T> {
  const late = new AbortController();
  const cancel = clock.after(
    limitMs,
    () => late.abort(new FleetError("invalid", "it took too long")),
  );
  const signal = AbortSignal.any([caller, late.signal]);
  try {
    return await act({ signal });
  } catch (error) {
    caller.throwIfAborted();
    const cause = late.signal.aborted ? late.signal.reason : error;
    throw new FleetError(kindOf(cause), `${nameOfNode(store, nodeId)}: ${messageOf(cause)}`);
  } finally {
    cancel();
  }
}

const HOUR_MS = 3_600_000;
/** `finish` keeps the app stopped, and has only the last changes to copy. */
const LIMITS: Readonly<Record<CheckpointStep, number>> = {
  copy: 24 * HOUR_MS,
  finish: HOUR_MS,
  check: 60_000,
  restore: 24 * HOUR_MS,
  drop: HOUR_MS,
};

/** Has all nodes with the stack's data take a step. The first failure is thrown after all have ended. */
export async function onCheckpoints(run: Run, step: CheckpointStep): Promise<void> {
  const { Parts, At: at, Until: until } = run.job.Before;
  const results = await Promise.allSettled(
    [...Map.groupBy(Parts, ({ NodeID }) => NodeID)].map(([nodeId, parts]) => {
      const all = parts.map(({ Name }) => Name);
      // A folder inside another is a part of that.
      const names = all.filter((name) => !all.some((outer) => name.startsWith(`${outer}/`)));
      const request = { stack: run.stack, names, at, until };
      return onNode(
        run,
        { nodeId, limitMs: LIMITS[step] },
        (options) => callNode(run, nodeId, DATA_CALLS.checkpoint, { step, request }, options),
      );
    }),
  );
  for (const result of results) if (result.status === "rejected") throw result.reason;
}
