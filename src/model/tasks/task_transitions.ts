/**
 * Which part of fleet may move a task from which state to which. Every writer of tasks asserts
 * these rules, so that a wrong change fails before it is stored.
 */
import { assert } from "../../base/assert.ts";
import { compareStates, isTerminal, type TaskState } from "./task_state.ts";
import type { Task } from "./task.ts";

/**
 * The actors that change the tasks of services, and the observed states that each actor can set:
 *
 * | actor | observed state |
 * |---|---|
 * | orchestrator | creates tasks in `new` or `pending`; changes none |
 * | allocator | `new` → `pending` |
 * | scheduler | `pending` → `assigned` (with a node), or `shutdown` when no longer wanted |
 * | agent | any state from `assigned` on → any later one except `remove` and `orphaned` |
 * | enforcer | `assigned` … `running` → `rejected` |
 * | dispatcher | `assigned` … `running` → `orphaned`, because the node was down too long |
 * | control | any state that is not final → `orphaned`, because the node is removed |
 *
 * Only the orchestrator sets desired states: a new task gets `ready`, `running` or `complete`, and
 * from then on the desired state only moves forward. Only the reaper removes tasks. There is one
 * exception to both: when a node returns, the dispatcher takes back a shutdown of which the node
 * has not heard, and removes the successor that has no node (`core/orchestrator/returned.ts`).
 *
 * An observed state never goes back. Once a task is in a final state (any state after `running`),
 * only the agent can still report a later state. An ended task that has kept its container can run
 * again instead of its successor (`core/scheduler/revival.ts`). Its state then starts over, and
 * these rules hold within each such run.
 */
export type TaskActor =
  | "orchestrator"
  | "allocator"
  | "scheduler"
  | "agent"
  | "enforcer"
  | "dispatcher"
  | "control";

const FIRST_STATES: readonly TaskState[] = ["new", "pending"];
const DESIRED_STATES: readonly TaskState[] = ["ready", "running", "complete", "shutdown", "remove"];

/** Whether each actor may change the state `from` into the later state `to`. */
const MAY_SET: Readonly<Record<TaskActor, (from: TaskState, to: TaskState) => boolean>> = {
  orchestrator: () => false,
  allocator: (from, to) => from === "new" && to === "pending",
  scheduler: (from, to) => from === "pending" && (to === "assigned" || to === "shutdown"),
  agent: (from, to) => compareStates(from, "assigned") >= 0 && to !== "orphaned" && to !== "remove",
  enforcer: (from, to) => isOnNode(from) && to === "rejected",
  dispatcher: (from, to) => isOnNode(from) && to === "orphaned",
  control: (from, to) => !isTerminal(from) && to === "orphaned",
};

/** Whether a task in this state occupies its node: it was assigned, and has not ended. */
export function isOnNode(state: TaskState): boolean {
  return compareStates(state, "assigned") >= 0 && !isTerminal(state);
}

/** Whether `actor` may change a task's observed state; an unchanged state is always allowed. */
export function mayMove(actor: TaskActor, from: TaskState, to: TaskState): boolean {
  if (from === to) return true;
  return compareStates(from, to) < 0 && MAY_SET[actor](from, to);
}

/** Asserts that `actor` may change `before` (undefined for a new task) into `after`. */
export function assertTransition(actor: TaskActor, before: Task | undefined, after: Task): void {
  const who = () => `${actor}: task ${after.ID}`;
  assert(
    DESIRED_STATES.includes(after.DesiredState),
    `${who()}: desired state ${after.DesiredState}`,
  );
  if (!before) {
    assert(actor === "orchestrator", `${who()}: only the orchestrator creates tasks`);
    assert(FIRST_STATES.includes(after.Status.State), `${who()}: begins as ${after.Status.State}`);
    return;
  }
  const from = before.Status.State;
  const to = after.Status.State;
  assert(mayMove(actor, from, to), `${who()}: ${from} to ${to}`);
  if (before.DesiredState === after.DesiredState) return;
  const takesBackShutdown = before.DesiredState === "shutdown" && isOnNode(to) &&
    (after.DesiredState === "running" || after.DesiredState === "complete");
  if (actor === "dispatcher" && takesBackShutdown) return;
  assert(
    actor === "orchestrator" && compareStates(before.DesiredState, after.DesiredState) < 0,
    `${who()}: desired ${before.DesiredState} to ${after.DesiredState}`,
  );
}
