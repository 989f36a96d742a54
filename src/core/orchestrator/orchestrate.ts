import { unreachable } from "../../base/assert.ts";
import { modeOf } from "../../model/services/service.ts";
import { Draft, MAX_TOUCHED } from "./draft.ts";
import { reconcileGlobal } from "./global.ts";
import { reconcileGlobalJob, reconcileReplicatedJob } from "./jobs.ts";
import { createContainers, markKept } from "./kept.ts";
import { type Outcome, outcomeOf, type Situation } from "./outcome.ts";
import { reconcileReplicated } from "./replicated.ts";
import type { StoredFeature } from "../../model/objects.ts";
import type { Config } from "../../model/files/config.ts";
import type { Secret } from "../../model/files/secret.ts";
import type { FileKind } from "../../model/files/file_versions.ts";
import type { Change, View } from "../../model/view.ts";
import type { Task } from "../../model/tasks/task.ts";
import { StopOrder, TURN_POLL_MS } from "../data/jobs/stop_order.ts";
import { isWanted, newestFirst } from "./slots.ts";
import { timeText } from "../../model/meta.ts";
import { isPlain, mayHavePlainTasks } from "../../model/containers/plain.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import { hasOldSpec } from "./dirty.ts";

/** What a feature does in each pass over a service, before and after its tasks are decided. */
export interface OrchestratorFeature extends StoredFeature {
  beforeTasks?(draft: Draft): void;
  afterTasks?(draft: Draft): void;
  /** Whether the feature still needs this old version of a secret or config. */
  keeps?(view: View, kind: FileKind, object: Secret | Config): boolean;
}

/**
 * Returns the changes that one service needs now. If the service was deleted, the changes remove
 * its tasks. Call this function again at `wakeAtMs`, and after any change to the service, its tasks
 * or their nodes. In the global modes, call it after a change to any node.
 */
export function orchestrate(situation: Situation, serviceId: string): Outcome {
  const backdated = backdateTasks(situation, serviceId);
  if (backdated.length > 0) return outcomeOf(backdated, situation.nowMs);
  return reconcile(situation, serviceId);
}

function reconcile(situation: Situation, serviceId: string): Outcome {
  const service = situation.view.get("service", serviceId);
  if (!service) return removeAll(situation, serviceId);
  if (service.Hold === "stopped") return removeAll(situation, serviceId, hasDoneItsWork);
  const draft = new Draft(situation, serviceId);
  const features: readonly OrchestratorFeature[] = situation.view.features;
  for (const feature of features) feature.beforeTasks?.(draft);
  const mode = modeOf(service.Spec);
  switch (mode) {
    case "replicated":
      if (!createContainers(draft)) reconcileReplicated(draft);
      break;
    case "global":
      reconcileGlobal(draft);
      break;
    case "replicated-job":
      reconcileReplicatedJob(draft);
      break;
    case "global-job":
      reconcileGlobalJob(draft);
      break;
    default:
      unreachable(mode, "service mode");
  }
  for (const feature of features) feature.afterTasks?.(draft);
  markKept(draft);
  balancePlainTasks(draft);
  return draft.outcome();
}

/** Without this task, a job would run again. */
const hasDoneItsWork = ({ Status }: Task): boolean => Status.State === "complete";

/** Stops and removes the tasks of a service, so that none of them can start later. */
function removeAll(
  situation: Situation,
  serviceId: string,
  stays: (task: Task) => boolean = () => false,
): Outcome {
  const draft = new Draft(situation, serviceId);
  const order = new StopOrder(situation.view);
  for (const task of [...draft.tasks()]) {
    if (draft.isFull) break;
    if (isWanted(task) && order.turnOf(task) === "later") draft.wakeAt(draft.nowMs + TURN_POLL_MS);
    else if (!stays(task)) draft.raise(task, "remove");
  }
  return draft.outcome();
}

/**
 * Dates the service's tasks before now, if the cluster's clock was set back and one is from the
 * future. Many rules compare a task's `CreatedAt` with that of other tasks, with a node's loss or
 * with the start of a deployment. The oldest task comes first, so that the order also holds while
 * only some of the changes are stored.
 */
function backdateTasks({ view, nowMs }: Situation, serviceId: string): Change[] {
  const tasks = [...view.tasksOfService(serviceId)];
  const now = timeText(nowMs);
  if (tasks.every(({ CreatedAt }) => CreatedAt <= now)) return [];
  const changes: Change[] = [];
  for (const [index, task] of tasks.sort(newestFirst).entries()) {
    const createdAt = timeText(nowMs - 1 - index);
    if (task.CreatedAt < createdAt) break;
    changes.push({ op: "update", table: "task", object: task, createdAt });
  }
  return changes.reverse().slice(0, MAX_TOUCHED);
}

/**
 * A service that gets more replicas keeps its container, as under Compose. That container keeps its
 * address too, so the allocator gives the service a new virtual one.
 */
function balancePlainTasks(draft: Draft): void {
  const { service } = draft;
  if (draft.isFull || !mayHavePlainTasks(service) || isPlain(service.Spec)) return;
  for (const task of [...draft.tasks()].filter(({ Plain }) => Plain)) {
    const { Plain: _, ...balanced } = task;
    const mayRun = task.Kept || !isTerminal(task.Status.State);
    if (mayRun && !hasOldSpec(service, task)) draft.amend(balanced);
  }
}
