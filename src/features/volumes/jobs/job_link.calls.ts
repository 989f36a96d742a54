/**
 * The steps that all jobs on data have in common: repeating a call to a node, waiting for tasks to
 * stop, and working on several nodes at once. A `JobLink` is a job's connection to the nodes, with
 * its limits and its abort signal.
 */
import { type Clock, sleep } from "@/src/base/clock.ts";
import { NS_PER_MS } from "@/src/base/duration.ts";
import { factsOf, FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { isTemporary, retry } from "@/src/base/retry.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import type { AnswerOf, ArgsOf, NodeCall } from "@/src/model/calls/node_call.ts";
import { slotName, type Task } from "@/src/model/tasks/task.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";
import { DEFAULT_STOP_GRACE_NS } from "@/src/model/services/defaults.ts";
import { awaitedServices } from "@/src/model/services/dependencies.ts";

export const POLL_MS = 100;

export interface JobLimits {
  /** How often a call is tried if it fails temporarily, with a pause of `retryMs` in between. */
  readonly attempts: number;
  readonly retryMs: number;
  /** How long tasks may take to stop, in addition to their grace periods. */
  readonly stopMs: number;
}

export interface JobLink extends NodeLink {
  readonly store: View;
  readonly clock: Clock;
  readonly limits: JobLimits;
  /** Aborts when the job has ended, or this manager no longer leads. */
  readonly signal: AbortSignal;
  /** Set for the job of a whole stack. Its errors name their node. */
  readonly stack?: string | undefined;
  readonly beforeRetry?: (error: unknown, nodeId: string) => Promise<void>;
}

/** Repeats `act` after temporary failures. */
export const retrying = <T>(
  { clock, signal, limits, beforeRetry }: JobLink,
  nodeId: string,
  act: () => Promise<T>,
): Promise<T> =>
  retry(act, {
    clock,
    signal,
    isWorthRetry: isTemporary,
    limit: { attempts: limits.attempts },
    pauseMs: limits.retryMs,
    beforeRetry: beforeRetry && ((error) => beforeRetry(error, nodeId)),
  });

export const callWithRetries = <C extends NodeCall>(
  link: JobLink,
  nodeId: string,
  call: C,
  args: ArgsOf<C>,
): Promise<AnswerOf<C>> => retrying(link, nodeId, () => callNode(link, nodeId, call, args, link));

const graceMs = ({ Spec }: Task): number => (Spec.ContainerSpec?.StopGracePeriod ?? 0) / NS_PER_MS;

const stackOf = ({ ServiceAnnotations }: Task): string | undefined =>
  ServiceAnnotations?.Labels?.["com.docker.stack.namespace"];

const mayRun = (view: View, { Status, NodeID = "" }: Task): boolean =>
  !isTerminal(Status.State) && view.get("node", NodeID)?.Status.State !== "down";

/** Repeats `act` while it fails with `conflict`, until the data's tasks have had time to stop. */
export function whenUnused<T>(
  { store, clock, limits, signal }: JobLink,
  { nodeId, names }: { readonly nodeId: string; readonly names: readonly string[] },
  act: () => Promise<T>,
): Promise<T> {
  const users = [...store.tasksOfNode(nodeId)].filter((task) =>
    dataNames(task).some((name) => names.includes(name))
  );
  const dependents = dependentTasks(store, new Set(users.map(stackOf)));
  const longestGraceMs = Math.max(0, ...users.map(graceMs));
  // A task that waits for its turn to stop can be between a crash and its next start, and so look
  // stopped. So `act` runs only after the tasks that must stop first have ended.
  // `Renew: "data"` marks a task that is being stopped ahead of the services that it depends on.
  const actAfterDependents = async (): Promise<T> => {
    const stopping = dependents.flatMap(({ ID }) => store.get("task", ID) ?? [])
      .find((task) => task.Renew === "data" && mayRun(store, task));
    if (!stopping) return await act();
    throw new FleetError("conflict", `task ${slotName(stopping)} does not stop: see fleet doctor`);
  };
  return retry(actAfterDependents, {
    clock,
    signal,
    isWorthRetry: (error) => kindOf(error) === "conflict",
    limit: { ms: limits.stopMs + sequentialStopMs(dependents) + longestGraceMs },
    pauseMs: POLL_MS,
  });
}

/** The tasks of these stacks that may still run, and whose services depend on other services. */
function dependentTasks(view: View, stacks: ReadonlySet<string | undefined>): Task[] {
  return [...view.all("service")]
    .filter(({ Spec }) => awaitedServices(Spec).length > 0)
    .flatMap(({ ID }) => [...view.tasksOfService(ID)])
    .filter((task) => stacks.has(stackOf(task)) && mayRun(view, task));
}

/** Services with dependencies stop one after the other, so their grace periods add up. */
function sequentialStopMs(tasks: readonly Task[]): number {
  const graceByService = new Map(tasks.map((task) => [task.ServiceID, graceMs(task)]));
  return graceByService.values()
    .reduce((sum, ms) => sum + (ms || DEFAULT_STOP_GRACE_NS / NS_PER_MS), 0);
}

/**
 * Waits until no task of the stack can write. `stopMore` runs before each poll, and returns true
 * while some services have yet to be told to stop. Tasks on a node that is down are not awaited,
 * because the node stops them when it is back.
 * @throws FleetError timeout
 */
export async function whenStackStopped(
  { store, clock, limits, signal, stack }: JobLink,
  stopMore?: () => Promise<boolean>,
): Promise<void> {
  const liveTasks = () =>
    [...store.all("task")].filter((task) => stackOf(task) === stack && mayRun(store, task));
  // Services may stop one after the other, so their grace periods add up.
  const graceByService = new Map(liveTasks().map((task) => [task.ServiceID, graceMs(task)]));
  const allGracesMs = graceByService.values().reduce((sum, ms) => sum + ms, 0);
  const giveUpMs = clock.monotonic() + limits.stopMs + allGracesMs;
  for (;;) {
    const hasMore = await stopMore?.();
    const [liveTask] = liveTasks();
    if (!liveTask && !hasMore) return;
    if (liveTask && clock.monotonic() > giveUpMs) {
      throw new FleetError("timeout", `task ${slotName(liveTask)} does not stop: see fleet doctor`);
    }
    await sleep(clock, POLL_MS, signal);
  }
}

/** The name of a removed node, which only the records of its data still have. */
const removedName = (view: View, nodeId: string): string | undefined =>
  [...view.all("volume")].flatMap(({ Places }) => Places)
    .find(({ NodeID, NodeName }) => NodeID === nodeId && NodeName)?.NodeName;

/** Names the node in the error, if the job is a whole stack's or the node has been removed. */
export function errorOn({ store, stack }: JobLink, nodeId: string, error: unknown): unknown {
  const node = store.get("node", nodeId);
  const facts = factsOf(error);
  const withMessage = (message: string) =>
    new FleetError(kindOf(error), message, facts && { facts });
  const removed = node ? undefined : removedName(store, nodeId);
  if (removed !== undefined) return withMessage(`${removed} was removed from the cluster`);
  if (stack === undefined) return error;
  return withMessage(`${node ? nodeName(node) : nodeId}: ${messageOf(error)}`);
}

/**
 * Runs `act` for all shares at once. A share is the work of one node. The first failure aborts the
 * link that the other calls have got, and is thrown once they have ended.
 */
export async function onAllNodes<S extends { readonly nodeId: string }, T>(
  link: JobLink,
  shares: readonly S[],
  act: (share: S, link: JobLink) => Promise<T>,
): Promise<T[]> {
  const failed = new AbortController();
  const signal = AbortSignal.any([link.signal, failed.signal]);
  const results = await Promise.all(
    shares.map((share) =>
      act(share, { ...link, signal }).catch((error) =>
        failed.abort(errorOn(link, share.nodeId, error))
      )
    ),
  );
  signal.throwIfAborted();
  return results as T[];
}
