/** Finds the data to which services write, and which a backup does not save. */
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { isScratch, writtenSources } from "@/src/model/data/task_data.ts";
import type { Uncovered } from "@/src/model/data/uncovered.ts";
import type { View } from "@/src/model/view.ts";
import { lastOfEachName, type Location } from "@/src/features/volumes/inventory/core/cover.ts";
import { dataOutside } from "@/src/features/volumes/inventory/core/unsaved_data.ts";

/** The data of the services `specs` that a backup of the `saved` parts lacks. */
export function lackedByBackup(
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
