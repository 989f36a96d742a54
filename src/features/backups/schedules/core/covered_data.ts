/** Decides which data a backup saves, and why it lacks the rest. */
import { isReady } from "@/src/core/data/location/reach.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import { isInside, isScratch, writtenSources } from "@/src/model/data/task_data.ts";
import type { Uncovered } from "@/src/model/data/uncovered.ts";
import type { View } from "@/src/model/view.ts";
import { namesOf, servicesOf, stackOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import {
  type Cover,
  lastOfEachName,
  type Location,
  partsOf,
} from "@/src/features/volumes/inventory/core/cover.ts";
import { applyExclusions } from "@/src/features/volumes/inventory/core/exclusions.ts";
import { type IsReachable, projectParts } from "./project_parts.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { dataOutside } from "@/src/features/volumes/inventory/core/unsaved_data.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Service } from "@/src/model/services/service.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { putStackBackups } from "../../records/core/stack_records.ts";

/** The stack's record must fit in one entry of the Raft log. */
const MAX_UNSAVED = 200;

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

/** The data of the services `specs` that a backup of the `saved` parts lacks. */
function lackedByBackup(
  view: View,
  specs: readonly ServiceSpec[],
  saved: readonly Location[],
): Uncovered[] {
  // `new` stands for data that no node is known to have yet, so the backup misses nothing there.
  const unsaved = dataOutside(view, specs, saved)
    .filter(({ Name, Reason }) => Reason !== "new" && holdsWrites(view, specs, Name));
  return lastOfEachName(unsaved);
}

/** False for a socket, a cache, and a mount that the services only read, such as a film library. */
function holdsWrites(view: View, specs: readonly ServiceSpec[], name: string): boolean {
  if (view.get("volume", name)?.Places.some((place) => place.IsSpecial)) return false;
  return specs.flatMap((spec) => spec.TaskTemplate?.ContainerSpec?.Mounts ?? [])
    .filter((mount) => writtenSources({ ContainerSpec: { Mounts: [mount] } }).includes(name))
    .some(({ Target: target = "" }) => !isScratch({ target }));
}

/**
 * Remembers the data of a removed service that no backup can save, such as a network share. Only
 * the service's spec names that data, and a backup after `fleet down` must still count it as
 * missing. Runs before each removal of a service.
 */
export function noteUnsavedData(tx: Transaction, { Spec, OneOff }: Service): void {
  const stack = stackOf({ Spec });
  if (stack === "" || OneOff) return;
  const before = tx.get("backup", stack)?.Unsaved ?? [];
  const own = lackedByBackup(tx, [Spec], []).map((data) => ({ ...data, Service: Spec.Name! }));
  const others = before.filter(({ Service }) => Service !== Spec.Name);
  if (own.length === 0 && others.length === before.length) return;
  putStackBackups(tx, stack, { Unsaved: [...own, ...others].slice(0, MAX_UNSAVED) });
}

/** What the `saved` parts lack of the services that are in the stack's version, but are down. */
function unsavedOfRemoved(
  view: View,
  stack: string,
  saved: readonly Location[],
): Uncovered[] {
  const noted = view.get("backup", stack)?.Unsaved ?? [];
  if (noted.length === 0) return [];
  const { Parts, Skipped = [] } = versionInUse(view, stack) ?? {};
  const inVersion = [...Parts?.Services.map(({ Name }) => Name) ?? [], ...Skipped];
  return noted
    .filter(({ Service }) => inVersion.includes(Service) && !view.byName("service", Service))
    .filter(({ Name }) => !saved.some((part) => liesIn(view, Name, part.Name, part.NodeID)))
    .map(({ Name, Reason }) => ({ Name, Reason }));
}
