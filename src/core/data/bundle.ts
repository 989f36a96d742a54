import { STACK_SIZE_LABEL } from "../../model/compose_labels.ts";
import { timeMs } from "../../model/meta.ts";
import { servicesMounting } from "../../model/relations.ts";
import type { Task } from "../../model/task.ts";
import type { View } from "../../model/view.ts";
import { dataOf, nextTaskOf, STACK_LABEL } from "./task_data.ts";

/** The services of a stack are created one by one, with gaps that are shorter than this. */
const STACK_SETTLES_MS = 2_000;
const MAX_BUNDLE = 100;

/** Services that share data with each other, directly or indirectly, and so need one node. */
export interface Bundle {
  /** A task of each other service. */
  readonly others: readonly Task[];
  /** The names of all their data. */
  readonly names: readonly string[];
}

export function bundleOf(view: View, task: Task): Bundle {
  const namesOf = (each: Task) =>
    dataOf(view, each).filter(({ counts }) => counts).map(({ name }) => name);
  const names = new Set(namesOf(task));
  const others = new Map<string, Task>();
  for (const name of names) {
    for (const { ID, Spec } of servicesMounting(view, name)) {
      if (ID === task.ServiceID || others.has(ID) || others.size >= MAX_BUNDLE) continue;
      const other = nextTaskOf(view, `${Spec.Name}.1`);
      if (!other || Spec.Mode?.Global || Spec.Mode?.GlobalJob) continue;
      const otherNames = namesOf(other);
      if (!otherNames.includes(name)) continue;
      others.set(ID, other);
      for (const each of otherNames) names.add(each);
    }
  }
  return { others: [...others.values()], names: [...names] };
}

/**
 * The time at which the task's stack counts as complete, or 0 if it does now. New data waits until
 * then, because a later service can decide which node it needs.
 */
export function stackSettlesMs(view: View, task: Task, nowMs: number): number {
  const stack = task.ServiceAnnotations?.Labels?.[STACK_LABEL];
  if (stack === undefined || view.count("node") < 2) return 0;
  let [newestMs, size] = [0, 0];
  for (const { Spec, CreatedAt } of view.all("service")) {
    if (Spec.Labels?.[STACK_LABEL] !== stack || timeMs(CreatedAt) > nowMs) continue;
    newestMs = Math.max(newestMs, timeMs(CreatedAt));
    size++;
  }
  if (String(size) === task.ServiceAnnotations?.Labels?.[STACK_SIZE_LABEL]) return 0;
  return newestMs + STACK_SETTLES_MS > nowMs ? newestMs + STACK_SETTLES_MS : 0;
}
