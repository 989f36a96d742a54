/** Decides which data a backup saves, and why it lacks the rest. */
import { isReady } from "@/src/core/data/location/reach.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import { isInside, writtenSources } from "@/src/model/data/task_data.ts";
import type { Uncovered } from "@/src/model/data/uncovered.ts";
import type { View } from "@/src/model/view.ts";
import { namesOf, servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { type Cover, partsOf } from "@/src/features/volumes/inventory/core/cover.ts";
import { applyExclusions } from "@/src/features/volumes/inventory/core/exclusions.ts";
import { lackedByBackup } from "./lacked_data.ts";
import { unsavedOfRemoved } from "./unsaved_of_removed.ts";
import { type IsReachable, projectParts } from "./project_parts.ts";

/** What a stack's backup saves and lacks. By default, it leaves out what a person has excluded. */
export function backupCover(
  view: View,
  stack: string,
  excluded: readonly string[] = view.get("backup", stack)?.Exclude ?? [],
  isReachable: IsReachable = (nodeId) => isReady(view, nodeId),
): Cover {
  const data = partsOf(view, stack);
  const specs = servicesOf(view, stack).map((service) => service.Spec);
  // A project's folder must not bring excluded data back into the backup.
  const files = projectParts(view, stack, namesOf(data), isReachable)
    .filter(({ Name }) => !excluded.some((name) => isInside(name, Name)));
  const uncovered = [...unsavedOfRemoved(view, stack, data), ...lackedByBackup(view, specs, data)];
  const cover = { parts: [...data, ...files], uncovered };
  return applyExclusions(view, cover, excluded);
}

/** What a backup of only these volumes and folders lacks: the other data of their writers. */
export function lackedByVolumes(view: View, names: readonly string[], nodeId: string): Uncovered[] {
  const writers = names.flatMap((name) =>
    servicesMounting(view, name)
      .map((service) => service.Spec)
      .filter((spec) => writtenSources(spec.TaskTemplate).includes(name))
  );
  const saved = names.map((Name) => ({ Name, NodeID: nodeId }));
  return lackedByBackup(view, [...new Set(writers)], saved);
}
