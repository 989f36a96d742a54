/**
 * Finds a service's bundle, so that the scheduler places new data on a node that suits all its
 * services. Also tells how long new data waits for the rest of its stack to be created.
 */
import { STACK_SIZE_LABEL } from "../../../model/stacks/compose_labels.ts";
import { timeMs } from "../../../model/meta.ts";
import { servicesMounting } from "../../../model/relations.ts";
import type { Service } from "../../../model/services/service.ts";
import type { Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { matesTasks } from "./node_tasks.ts";
import { dataOf, nextTaskOf, STACK_LABEL } from "./task_data.ts";

/** The services of a stack are created one by one, with gaps that are shorter than this. */
const STACK_SETTLES_MS = 2_000;
/** A bundle has at most this many services beside the task's own. */
const MAX_BUNDLE = 100;

/** Services that share data or namespaces, directly or indirectly, and so need one node. */
export interface Bundle {
  /** A task of each other service. */
  readonly others: readonly Task[];
  /** The names of all their data. */
  readonly names: readonly string[];
}

export function bundleOf(view: View, task: Task): Bundle {
  const names = new Set<string>();
  const tasks = new Map([[task.ServiceID, task]]);
  const mayAdd = (serviceId: string | undefined) =>
    !tasks.has(serviceId) && tasks.size <= MAX_BUNDLE;
  // The loop also visits the tasks that it adds.
  for (const member of tasks.values()) {
    // Mates share namespaces or volumes, as through `network_mode: service:…` or `volumes_from`.
    for (const mate of matesTasks(view, member)) {
      if (mayAdd(mate.ServiceID)) tasks.set(mate.ServiceID, mate);
    }
    for (const name of bindingNames(view, member).filter((name) => !names.has(name))) {
      names.add(name);
      for (const service of servicesMounting(view, name)) {
        if (!mayAdd(service.ID)) continue;
        const other = taskBoundTo(view, service, name);
        if (other && mayAdd(other.ServiceID)) tasks.set(other.ServiceID, other);
      }
    }
  }
  return { others: [...tasks.values()].slice(1), names: [...names] };
}

/** The task of the service's first replica, if it must run where the volume or folder is. */
function taskBoundTo(view: View, { Spec }: Service, name: string): Task | undefined {
  // A global service runs on every node anyway.
  if (Spec.Mode?.Global || Spec.Mode?.GlobalJob) return undefined;
  const task = nextTaskOf(view, `${Spec.Name}.1`);
  return task && bindingNames(view, task).includes(name) ? task : undefined;
}

/** The names of the data that binds the task to a node. */
const bindingNames = (view: View, task: Task): string[] =>
  dataOf(view, task).filter(({ counts }) => counts).map(({ name }) => name);

/**
 * The time until which the task's stack may still get further services, or 0 if it is complete. New
 * data waits until then, because a later service can decide which node it needs.
 */
export function stackSettlesMs(view: View, task: Task, nowMs: number): number {
  const stack = task.ServiceAnnotations?.Labels?.[STACK_LABEL];
  if (stack === undefined || view.count("node") < 2) return 0;
  let newestMs = 0;
  let size = 0;
  for (const { Spec, CreatedAt } of view.all("service")) {
    if (Spec.Labels?.[STACK_LABEL] !== stack || timeMs(CreatedAt) > nowMs) continue;
    newestMs = Math.max(newestMs, timeMs(CreatedAt));
    size++;
  }
  // A deployment can announce in a label how many services the stack will have.
  if (String(size) === task.ServiceAnnotations?.Labels?.[STACK_SIZE_LABEL]) return 0;
  const settlesMs = newestMs + STACK_SETTLES_MS;
  return settlesMs > nowMs ? settlesMs : 0;
}
