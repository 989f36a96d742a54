/**
 * Finds the nodes with the data of a Compose project. Moves, standby copies and restores prefer the
 * node that has the rest of the project's data.
 */
import { projectOf } from "../../../model/stacks/project_home.ts";
import { servicesOfProject } from "../../../model/relations.ts";
import type { Service } from "../../../model/services/service.ts";
import { slotName, type Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { placeOfSlot, slotsWithDataOn } from "./places.ts";
import { dataOf, isLabelledAnywhere, nextTaskOf, serviceOfSlot } from "./task_data.ts";

/** A volume or folder, and the node on which a service used it last. */
interface UsedData {
  readonly name: string;
  readonly nodeId: string;
}

/** The task that the service's first slot would get now. The slots of a job begin at 0. */
export const firstTaskOf = (view: View, { Spec }: Service): Task =>
  nextTaskOf(view, `${Spec.Name}.${Spec.Mode?.ReplicatedJob ? 0 : 1}`)!;

/** The data that the service's first slot has used, and needs again. */
export function usedData(view: View, service: Service): UsedData[] {
  const task = firstTaskOf(view, service);
  if (isLabelledAnywhere(view, task)) return [];
  return dataOf(view, task).flatMap(({ name }) => {
    const place = placeOfSlot(view.get("volume", name), slotName(task));
    return place && !place.Shared ? { name, nodeId: place.NodeID } : [];
  });
}

/** Whether the service keeps data on its node, or will once it has started. */
export function keepsData(view: View, service: Service): boolean {
  const task = firstTaskOf(view, service);
  const isOnNetworkStorage = (name: string) =>
    view.get("volume", name)?.Places.some(({ Shared }) => Shared);
  return !isLabelledAnywhere(view, task) &&
    dataOf(view, task).some(({ name }) => !isOnNetworkStorage(name));
}

/** The Compose project of the first slot whose service belongs to one; undefined if none does. */
export const projectOfSlots = (view: View, slots: readonly string[]): string | undefined =>
  slots.map((slot) => projectOf(view.byName("service", serviceOfSlot(slot))?.Spec)).find(Boolean);

/** The project whose services use the volume or folder `name` on the node. */
export function projectOfData(view: View, name: string, nodeId: string): string | undefined {
  const volume = view.get("volume", name);
  return volume && projectOfSlots(view, slotsWithDataOn(volume, nodeId));
}

/** The data that the project's services have used and need again. */
export const projectData = (view: View, project: string | undefined): UsedData[] =>
  project ? servicesOfProject(view, project).flatMap((service) => usedData(view, service)) : [];
