import { fileIds, type FileKind, isSuperseded } from "../../model/files/file_versions.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { Change, View } from "../../model/view.ts";
import type { OrchestratorFeature } from "./orchestrate.ts";

/**
 * Removes an old version of a secret or config once nothing refers to it. References can come from
 * a service's current or previous spec, from a version of a stack, or from a task
 * that can still run.
 */
export function forgetSuperseded(view: View, kind: FileKind, id: string): Change[] {
  const object = view.get(kind, id);
  if (!object || !isSuperseded(object)) return [];
  for (const { Spec, PreviousSpec } of view.all("service")) {
    for (const spec of [Spec, PreviousSpec]) {
      if (fileIds(spec?.TaskTemplate?.ContainerSpec, kind).includes(id)) return [];
    }
  }
  for (const task of view.all("task")) {
    if (isTerminal(task.Status.State)) continue;
    if (fileIds(task.Spec.ContainerSpec, kind).includes(id)) return [];
  }
  const features: readonly OrchestratorFeature[] = view.features;
  if (features.some((feature) => feature.keeps?.(view, kind, object))) return [];
  return [{ op: "remove", table: kind, id }];
}
