/**
 * Says which stack a volume or folder belongs to, and which of a stack's data stays after
 * `fleet down`.
 */
import { defined } from "@/src/base/records.ts";
import { stackOfUse } from "@/src/core/data/location/current_data.ts";
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { keptVolumes, mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { namesByFleet, replicaVolume } from "@/src/model/data/replica_volumes.ts";
import { commonMounts } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume, VolumePlace, VolumeUser } from "@/src/model/data/volume.ts";
import type { KeptData } from "../kept_data.model.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { isFormerFolder } from "@/src/features/volumes/inventory/former_folders.model.ts";
import { versionInUse } from "../../versions/model/stack_lookups.ts";

export const wasUsedBy = (view: View, stack: string, { Users = [] }: VolumePlace): boolean =>
  Users.some((use) => stackOfUse(view, use) === stack);

/**
 * The name of a service outside the stack that mounts the data `name`, or is recorded as its user.
 * Undefined if only this stack has used the data.
 */
export function outsideUser(view: View, stack: string, name: string): string | undefined {
  const mounting = servicesMounting(view, name).find((service) => stackOf(service) !== stack);
  const pastUser = usesOf(view.get("volume", name)).find((user) =>
    stackOfUse(view, user) !== stack
  );
  return mounting?.Spec.Name ?? (pastUser && serviceOfSlot(pastUser.Slot));
}

/**
 * Another app that uses the data `name`: a stack, even if it is down, or a service without a stack.
 * An app that was removed for good does not count.
 */
export function otherApp(view: View, stack: string, name: string): string | undefined {
  const mounting = servicesMounting(view, name).find((service) => stackOf(service) !== stack);
  if (mounting) return stackOf(mounting) || mounting.Spec.Name;
  const users = usesOf(view.get("volume", name));
  const stacks = new Set(users.flatMap(({ Stack }) => Stack ?? []));
  return [...stacks].find((other) => other !== stack && versionInUse(view, other));
}

/**
 * The data that these services would find again at their next deployment: each volume or folder on
 * the node where one of their slots has used it last. Sorted by name and node.
 */
export function dataOfServices(view: View, specs: readonly ServiceSpec[]): KeptData[] {
  const services = specs.map(({ Name }) => Name);
  const isOwnSlot = (slot: string): boolean => services.includes(serviceOfSlot(slot));
  const kept: KeptData[] = [];
  for (const volume of candidateVolumes(view, specs)) {
    for (const place of volume.Places) {
      // `Shared` data is not on the node itself, as with a network share.
      if (place.Shared || !slotsWithDataOn(volume, place.NodeID).some(isOwnSlot)) continue;
      kept.push(keptData(view, volume, place));
    }
  }
  return kept.sort(byNameAndNode);
}

/** All data that the stack has used and that nodes still have, also after the stack was removed. */
export function dataOfStack(view: View, stack: string): KeptData[] {
  const used = [...view.all("volume")].flatMap((volume) =>
    volume.Places.filter((place) => !place.Shared && wasUsedBy(view, stack, place))
      .filter((place) => !isFormerFolder(view, volume, place))
      .map((place) => keptData(view, volume, place))
  );
  return used.sort(byNameAndNode).map((data) => ({
    ...data,
    ...defined({ OtherApp: otherApp(view, stack, data.Name) }),
    ...(wasAnonymousIn(view, stack, data.Name) && { IsAnonymous: true }),
  }));
}

const wasAnonymousIn = (view: View, stack: string, name: string): boolean =>
  usesOf(view.get("volume", name)).some(({ Stack, Unnamed }) => Stack === stack && Unnamed);

const keptData = (view: View, volume: Volume, place: VolumePlace): KeptData => ({
  Name: volume.ID,
  NodeID: place.NodeID,
  Node: nameOfPlace(view, place),
  ...(place.GoneAt && { IsMissing: true }),
});

const byNameAndNode = (a: KeptData, b: KeptData): number =>
  `${a.Name} ${a.Node}` < `${b.Name} ${b.Node}` ? -1 : 1;

/**
 * The records of the volumes and folders that the specs may mount. A name with a template, such as
 * `data-{{.Task.Slot}}`, can stand for any volume, so then all records are returned.
 */
function candidateVolumes(view: View, specs: readonly ServiceSpec[]): Volume[] {
  const mounted = specs.flatMap(({ TaskTemplate }) => commonMounts(TaskTemplate));
  const hasTemplate = specs.flatMap(mountsOf).some(({ Source }) => Source?.includes("{{"));
  const ofReplicas = replicaVolumes(view, specs.flatMap((spec) => namesByFleet(spec.TaskTemplate)));
  const kept = specs.flatMap((spec) => Object.values(keptVolumes(spec)));
  const names = new Set([...mounted.map(({ name }) => name), ...ofReplicas, ...kept]);
  return [...view.all("volume")].filter(({ ID }) => hasTemplate || names.has(ID));
}

/** The volumes that further replicas have used in place of the first replica's anonymous volumes. */
export function replicaVolumes(view: View, ofFirstReplica: readonly string[]): string[] {
  const isOfReplica = (name: string, slot: string): boolean => {
    const number = Number(slot.slice(slot.lastIndexOf(".") + 1));
    return ofFirstReplica.some((first) => replicaVolume(first, number) === name);
  };
  return [...view.all("volume")]
    .filter((volume) => usesOf(volume).some(({ Slot }) => isOfReplica(volume.ID, Slot)))
    .map(({ ID }) => ID);
}

/** Whether the stack's file has declared the volume as its own, and not as `external`. */
export const wasOwnedBy = (view: View, stack: string, name: string): boolean =>
  usesOf(view.get("volume", name)).some(({ Stack, Owns }) => Stack === stack && Owns);

const usesOf = (volume: Volume | undefined): VolumeUser[] =>
  volume?.Places.flatMap(({ Users = [] }) => Users) ?? [];
