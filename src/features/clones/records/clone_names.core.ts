/** Which names are a clone's own, and whether a new clone may have its name. */
import { FleetError } from "@/src/base/errors.ts";
import { backupsOfStack } from "@/src/features/backups/records/model/stack_backup.ts";
import { storedStack } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { commonMounts, isInside } from "@/src/model/data/task_data.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { type Clone, cloneOf, folderOfClone, ownDataName } from "@/src/model/stacks/clone.ts";
import type { View } from "@/src/model/view.ts";
import { isBeingRemoved } from "./model/leftover.ts";

/** @throws FleetError not-found */
export function findClone(view: View, name: string): Clone {
  const clone = cloneOf(view, name);
  if (!clone) throw new FleetError("not-found", `${name} is no clone: see fleet status`);
  return clone;
}

export const isOwnName = (clone: Clone, name: string): boolean => ownDataName(clone, name) === name;

/** The clone's own volumes and folders that these services mount. */
export function ownNames(clone: Clone, specs: readonly ServiceSpec[]): string[] {
  const mounts = specs.flatMap(({ TaskTemplate }) => TaskTemplate?.ContainerSpec?.Mounts ?? []);
  // Each mount counts alone, because a task's list leaves out a folder inside another one.
  const names = mounts.flatMap((mount) => commonMounts({ ContainerSpec: { Mounts: [mount] } }));
  return [...new Set(names.map(({ name }) => name))].filter((name) => isOwnName(clone, name));
}

/**
 * A clone takes every name that begins with its own for its own, and deletes that data in the end.
 * So nothing else may have such a name.
 * @throws FleetError conflict
 */
export function checkNameIsFree(view: View, name: string, original: string): void {
  const refusal = (cause: string) => new FleetError("conflict", `${cause}: choose another name`);
  if (name === original) throw refusal(`${name} is the name of the original`);
  if (isBeingRemoved(view, name)) throw refusal(`the last clone ${name} is still being removed`);
  if (storedStack(view, name) || servicesOf(view, name).length > 0) {
    throw refusal(`${name} exists already, or has left data`);
  }
  if (backupsOfStack(view, name)?.GoodBackup) throw refusal(`an app ${name} has backups`);
  const names = [
    original,
    ...(["service", "network", "secret", "config"] as const)
      .flatMap((table) => Array.from(view.all(table), ({ Spec }) => Spec.Name ?? "")),
    ...Array.from(view.all("volume"), ({ ID }) => ID),
  ];
  const taken = names
    .find((other) => other.startsWith(`${name}_`) || isInside(`${other}/`, folderOfClone(name)));
  if (taken !== undefined) throw refusal(`${taken} would count as a part of ${name}`);
}
