/**
 * Finds the volumes and folders that are a stack's data, and the nodes that have them. Backups,
 * restores, moves and safe updates of a stack all begin with this list.
 */
import { FleetError } from "@/src/base/errors.ts";
import { perObject } from "@/src/base/per_object.ts";
import { tasksOn } from "@/src/core/data/location/node_tasks.ts";
import {
  dataOf,
  serviceOfSlot,
  STACK_LABEL,
  taskOfSlot,
} from "@/src/core/data/location/task_data.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import type { Service } from "@/src/model/services/service.ts";
import { slotName, type Task } from "@/src/model/tasks/task.ts";
import { cleanPath, commonMounts, isFolder, writtenSources } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume, VolumePlace, VolumeUser } from "@/src/model/data/volume.ts";
import { isFormerFolder } from "../former_folders.model.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { linkedOut } from "@/src/core/data/location/real_paths.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { boundVolumes } from "./aliases.ts";
import { type Dataset, datasetsOf, isWanted } from "./data_owners.ts";
import { backupLookups } from "./backup_lookups.ts";
import {
  currentUses,
  isDropped,
  isSharedFolder,
  stackOfUse,
} from "@/src/core/data/location/current_data.ts";
import { stackLookups } from "../../jobs/stack_lookups.model.ts";

/** One volume or folder on a known node. `place` is its record there; `host` names the node. */
export type PlacedDataset = Dataset & { readonly place: VolumePlace; readonly host: string };

/** The name of the service's stack; empty if it has none. */
export const stackOf = ({ Spec }: { readonly Spec: Pick<Service["Spec"], "Labels"> }): string =>
  Spec.Labels?.[STACK_LABEL] ?? "";

/** The stack's services, sorted by name. */
export const servicesOf = (view: View, stack: string): Service[] =>
  [...view.all("service")].filter((service) => stackOf(service) === stack)
    .sort((a, b) => a.Spec.Name! < b.Spec.Name! ? -1 : 1);

/** The services outside the stack that mount the data. */
export const othersMounting = (view: View, stack: string, name: string): Service[] =>
  servicesMounting(view, name).filter((service) => stackOf(service) !== stack);

/** One search for a stack's data, with the lookups that it caches. */
interface Search {
  readonly view: View;
  readonly stack: string;
  readonly serviceNames: ReadonlySet<string | undefined>;
  /** The node's live tasks, and the next tasks of the other slots that have their data there. */
  readonly tasksOnNode: (nodeId: string) => Task[];
  readonly mountsByName: (task: Task) => Map<string, { readonly writes: boolean }[]>;
}

/**
 * The data that the stack's services use, sorted by name and node. Data that they only read counts
 * only if no service outside the stack mounts it. The same goes for the data of a service that is
 * down. `current_data.ts` has the rule on data that a service has dropped.
 */
export function stackDatasets(view: View, stack: string): PlacedDataset[] {
  const services = servicesOf(view, stack);
  const search = newSearch(view, stack, services);
  const mounted = new Set(mountedNames(services.map(({ Spec }) => Spec)));
  const isCandidate = ({ ID, Places }: Volume) =>
    mounted.has(ID) || Places.some((place) => usersInStack(search, place).length > 0);
  const own = [...view.all("volume")].filter(isCandidate)
    .flatMap(({ ID }) => datasetsOf(view, ID) as PlacedDataset[])
    .filter((data) => belongsToStack(search, data));
  return [...own, ...dataBehindLinks(view, own)]
    .sort((a, b) => `${a.name} ${a.host}` < `${b.name} ${b.host}` ? -1 : 1);
}

function newSearch(view: View, stack: string, services: readonly Service[]): Search {
  // A stack can have hundreds of volumes. Without the caches, each would read all tasks again.
  const tasks = new Map<string, Task[]>();
  return {
    view,
    stack,
    serviceNames: new Set(services.map(({ Spec }) => Spec.Name)),
    tasksOnNode(nodeId) {
      if (!tasks.has(nodeId)) tasks.set(nodeId, tasksOn(view, nodeId));
      return tasks.get(nodeId)!;
    },
    mountsByName: perObject((task: Task) => Map.groupBy(dataOf(view, task), ({ name }) => name)),
  };
}

function usersInStack({ view, stack }: Search, { Users = [] }: VolumePlace): VolumeUser[] {
  return Users.filter((use) => stackOfUse(view, use) === stack);
}

function belongsToStack(search: Search, data: PlacedDataset): boolean {
  const { view, stack, serviceNames } = search;
  const { name, slots, place } = data;
  if (isFormerFolder(view, view.get("volume", name)!, place)) return false;
  const isSharedWithOthers = othersMounting(view, stack, name).length > 0;
  const isLeftOver = !isSharedWithOthers && isOfRemovedService(search, data);
  // A stack that is down has no services, so all its data is left over.
  if (serviceNames.size === 0) return isLeftOver;
  // A removed service's data counts only while it can be read. Lost data that no service needs must
  // not hold up the work on the rest.
  if (isLeftOver && !place.GoneAt && isReady(view, place.NodeID)) return true;
  // A global service's data stays its own while the service is stopped, or the node is drained.
  if (data.isGlobal && !place.GoneAt && isWrittenByOwnSlot(search, data)) return true;
  // A slot "is wanted" if it has a task that mounts the data, or gets one at its next start.
  const ownSlots = slots.filter((slot) =>
    serviceNames.has(serviceOfSlot(slot)) && isWanted(view, slot, name)
  );
  if (ownSlots.length === 0) return false;
  return search.tasksOnNode(place.NodeID)
    .filter((task) => ownSlots.includes(slotName(task)))
    .some((task) =>
      search.mountsByName(task).get(name)?.some(({ writes }) => writes || !isSharedWithOthers)
    );
}

function isWrittenByOwnSlot(search: Search, { name, slots }: PlacedDataset): boolean {
  return slots.filter((slot) => search.serviceNames.has(serviceOfSlot(slot)))
    .some((slot) => writtenSources(taskOfSlot(search.view, slot)?.Spec).includes(name));
}

/** Whether this is the data of a service that does not exist now, as after `fleet down`. */
function isOfRemovedService(search: Search, { name, place }: PlacedDataset): boolean {
  const { view, stack, serviceNames } = search;
  return currentUses(view, view.get("volume", name), place.NodeID)
    .some((use) => use.Stack === stack && !serviceNames.has(serviceOfSlot(use.Slot)));
}

/**
 * The data under these names that the stack has dropped, and would get again with a spec that
 * mounts it. A folder that all nodes share is never the stack's.
 */
export function droppedDatasets(
  view: View,
  stack: string,
  names: Iterable<string>,
): PlacedDataset[] {
  return [...names].filter((name) => !isSharedFolder(view, name))
    .flatMap((name) => datasetsOf(view, name) as PlacedDataset[])
    .filter(({ name, place }) => !place.GoneAt && isDropped(view, name, place.NodeID))
    .filter(({ place }) => place.Users!.some((use) => stackOfUse(view, use) === stack));
}

/** The mounted folders whose paths are inside the `own` folders, but lead elsewhere by a link. */
function dataBehindLinks(view: View, own: readonly PlacedDataset[]): PlacedDataset[] {
  const keyOf = ({ name, place }: PlacedDataset) => `${name} ${place.NodeID}`;
  const linked = own.flatMap((outer) => {
    const { NodeID } = outer.place;
    const mounted = servicesMounting(view, outer.name).flatMap(({ Spec }) =>
      linkedOut(view, Spec.TaskTemplate, NodeID)
    );
    return [...mounted, ...linksOfRemovedServices(view, outer)]
      .filter((name) => name.startsWith(`${outer.name}/`))
      .map((name) => ({ ...outer, name, place: placeOn(view.get("volume", name), NodeID)! }));
  });
  const found = new Map(linked.map((data) => [keyOf(data), data]));
  for (const data of own) found.delete(keyOf(data));
  return [...found.values()];
}

/** A removed service has no spec that names its linked folders, so the records must tell. */
function linksOfRemovedServices(view: View, outer: PlacedDataset): string[] {
  if (!outer.name.startsWith("/")) return [];
  const allServicesExist = outer.slots.every((slot) => view.byName("service", serviceOfSlot(slot)));
  if (allServicesExist) return [];
  // A linked folder has a `Path`, to which its link leads, and no `Users` of its own.
  return [...view.all("volume")].filter((volume) => {
    const { Path, Users } = placeOn(volume, outer.place.NodeID) ?? {};
    return Path && !Users && servicesMounting(view, volume.ID).length === 0;
  }).map(({ ID }) => ID);
}

const mountedNames = (specs: readonly Service["Spec"][]): string[] => [
  ...new Set(
    specs.flatMap(({ TaskTemplate }) => commonMounts(TaskTemplate).map(({ name }) => name)),
  ),
];

/** The names of these volumes and folders, sorted and without repeats. */
export const namesOf = (parts: readonly { readonly Name: string }[]): string[] =>
  [...new Set(parts.map(({ Name }) => Name))].sort();

/**
 * Returns the entry of `names` that a person means by `given`. People can also give a volume's key
 * or a folder's path as the compose file has it.
 * @throws FleetError not-found
 */
export function meantName(
  view: View,
  stack: string,
  given: string,
  names: readonly string[],
): string {
  const listed = stackLookups(view)?.mountsOf(view, stack)
    ?.find(({ Path }) => Path !== undefined && cleanPath(Path) === cleanPath(given));
  const bound = boundVolumes(view);
  const asGiven = isFolder(given) ? cleanPath(given) : given;
  // The candidates are the name itself, the volume with that key, and the folder that the compose
  // file has at that path. A volume with `o=bind` stands for its folder.
  const found = [asGiven, `${stack}_${given}`, listed?.Source]
    .map((name = "") => bound.get(name) ?? name)
    .find((name) => names.includes(name));
  if (found !== undefined) return found;
  const known = names.length > 0 ? `choose from ${names.join(", ")}` : "it has no data yet";
  throw new FleetError(
    "not-found",
    `the stack ${stack} has no volume or folder ${given}: ${known}`,
  );
}

/** A stack that is down exists as long as it has data or backups. @throws FleetError not-found */
export function checkStackExists(view: View, stack: string): void {
  if (servicesOf(view, stack).length > 0 || stackLookups(view)?.mountsOf(view, stack)) return;
  if (backupLookups(view)?.knowsStack(view, stack) || stackDatasets(view, stack).length > 0) return;
  throw new FleetError("not-found", `there is no stack ${stack}: see fleet stack ls`);
}
