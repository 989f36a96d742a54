import { unreachable } from "../../base/assert.ts";
import { modeOf } from "../../model/services/service.ts";
import { backdateTasks } from "./backdating.ts";
import { balancePlainTasks } from "./balanced.ts";
import { Draft } from "./draft.ts";
import { reconcileGlobal } from "./global.ts";
import { reconcileGlobalJob, reconcileReplicatedJob } from "./jobs.ts";
import { createContainers, markKept } from "./kept.ts";
import { type Outcome, outcomeOf, type Situation } from "./outcome.ts";
import { reconcileReplicated } from "./replicated.ts";
import type { StoredFeature } from "../../model/objects.ts";
import type { Config } from "../../model/files/config.ts";
import type { Secret } from "../../model/files/secret.ts";
import type { FileKind } from "../../model/files/file_versions.ts";
import type { View } from "../../model/view.ts";
import type { Task } from "../../model/tasks/task.ts";
import { StopOrder, TURN_POLL_MS } from "../data/jobs/stop_order.ts";
import { isWanted } from "./slots.ts";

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
