/** Groups the cluster's services, tasks and data by app. */
import { currentUses } from "@/src/core/data/location/current_data.ts";
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { dataOf, STACK_LABEL, taskOfSlot } from "@/src/core/data/location/task_data.ts";
import { isGone, isLive } from "@/src/core/orchestrator/slots.ts";
import { isScratch } from "@/src/model/data/task_data.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import type { Service } from "@/src/model/services/service.ts";
import { isProofClone } from "@/src/model/stacks/clone.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { clusterOf, type View } from "@/src/model/view.ts";

export interface App {
  readonly name: string;
  readonly kind: "stack" | "service";
  /** Sorted by name. */
  readonly services: readonly Service[];
  /** The tasks that should run, and have a node which is not down. */
  readonly tasks: readonly Task[];
  /** The volumes and folders that it writes to, without caches. */
  readonly data: readonly AppData[];
}

export interface AppData {
  readonly volume: Volume;
  readonly place: VolumePlace;
}

/** All apps, sorted by name. The cluster's proxy, one-off containers and proofs belong to none. */
export function listApps(view: View): App[] {
  const proxyId = clusterOf(view)?.Web?.ServiceID;
  const services = [...view.all("service")]
    .filter(({ ID, OneOff }) => ID !== proxyId && !OneOff)
    .filter((service) => !isProofClone(view, stackOf(service)))
    .sort((a, b) => serviceName(a) < serviceName(b) ? -1 : 1);
  const data = dataByService(view);
  const groups = Map.groupBy(services, (service) => {
    const stack = stackOf(service);
    return stack ? `${stack} stack` : `${serviceName(service)} service`;
  });
  return [...groups.keys()].sort().map((key) => {
    const members = groups.get(key)!;
    const stack = stackOf(members[0]!);
    return {
      name: stack ?? serviceName(members[0]!),
      kind: stack ? "stack" : "service",
      services: members,
      tasks: members.flatMap((service) => placedTasks(view, service)),
      data: members.flatMap(({ ID }) => data.get(ID) ?? []),
    };
  });
}

/** A stack without services, with the data that it has left. */
export function takenDownApp(view: View, name: string): App {
  const hasUsed = ({ volume, place }: AppData) =>
    currentUses(view, volume, place.NodeID).some(({ Stack }) => Stack === name);
  const data = [...view.all("volume")]
    .flatMap((volume) => localPlaces(volume).map((place) => ({ volume, place })))
    .filter(hasUsed);
  return { name, kind: "stack", services: [], tasks: [], data };
}

export const serviceName = ({ ID, Spec }: Service): string => Spec.Name ?? ID;

const stackOf = ({ Spec }: Service): string | undefined => Spec.Labels?.[STACK_LABEL] || undefined;

function placedTasks(view: View, service: Service): Task[] {
  return [...view.tasksOfService(service.ID)].filter((task) =>
    isLive(task) && !task.CreateOnly && !isGone(view.get("node", task.NodeID ?? ""))
  );
}

/** Data on network storage outlives the node, and `Dismissed` data was given up. */
const localPlaces = ({ Places }: Volume): VolumePlace[] =>
  Places.filter(({ Shared, Dismissed }) => !Shared && !Dismissed);

/** By the service's id. It reads each volume once, however many apps there are. */
function dataByService(view: View): Map<string, AppData[]> {
  const found = new Map<string, AppData[]>();
  for (const volume of view.all("volume")) {
    for (const place of localPlaces(volume)) {
      for (const serviceId of writersOf(view, volume, place)) {
        found.set(serviceId, [...found.get(serviceId) ?? [], { volume, place }]);
      }
    }
  }
  return found;
}

/** The ids of the services that keep data there, also while they are stopped. */
function writersOf(view: View, volume: Volume, place: VolumePlace): Set<string> {
  const writes = (task: Task) =>
    dataOf(view, task).some((data) => data.name === volume.ID && data.writes && !isScratch(data));
  const tasks = slotsWithDataOn(volume, place.NodeID)
    .flatMap((slot) => taskOfSlot(view, slot) ?? []);
  return new Set(tasks.filter(writes).map(({ ServiceID }) => ServiceID!));
}
