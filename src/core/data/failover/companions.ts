/**
 * Finds a volume's companions: the volumes and folders on a node that must be handled at one
 * moment, because the same tasks use them.
 */
import { servicesMounting } from "../../../model/relations.ts";
import type { Task } from "../../../model/tasks/task.ts";
import { isFolder } from "../../../model/data/task_data.ts";
import { clusterOf, type View } from "../../../model/view.ts";
import { isLeft, placeOn } from "../location/places.ts";
import { foldersReadInPart } from "../location/project_folders.ts";
import { isOutsideReader } from "../location/readers.ts";
import { linkedOut } from "../location/real_paths.ts";
import { dataOf, nextTaskOf, serviceOfSlot, STACK_LABEL } from "../location/task_data.ts";
import { dataBySlot, matesTasks, tasksOn } from "../location/node_tasks.ts";
import { coveredDataOn, isDeletedLeftover } from "../standby/covered_data.ts";
import { currentUses, isDropped, isSharedFolder } from "../location/current_data.ts";

/**
 * Returns the volumes and folders on a node that are moved, copied, backed up and restored at one
 * moment: `name`, and all data that shares a task with it, directly or indirectly. Stopped and
 * removed services count too. Data that tasks have left belongs with the other data that they left
 * on this node. A stack's folders inside each other belong together, and so does all data of an
 * app with a standby. The names are sorted.
 */
export function companions(view: View, name: string, nodeId: string): string[] {
  return connected(view, name, nodeId, false);
}

/**
 * Returns a function that finds the {@link companions} of data with standby copies. It reads the
 * tasks of each node only once, so it is valid only until the view changes.
 */
export function companionFinder(view: View): (name: string, nodeId: string) => string[] {
  const setsByNode = new Map<string, string[][]>();
  return (name, nodeId) => {
    if (isLeft(view.get("volume", name)!, nodeId)) return companions(view, name, nodeId);
    // Data with copies always counts, so the sets are the same for each of its names.
    if (!setsByNode.has(nodeId)) setsByNode.set(nodeId, setsInUse(view, name, nodeId, false));
    return namesConnectedTo(name, setsByNode.get(nodeId)!);
  };
}

/**
 * The {@link companions} for a backup or a restore. They ignore tasks that only read another
 * stack's data. A file manager that reads the data of two stacks must move with both, but each
 * stack is still backed up and restored alone.
 */
export function savedTogether(view: View, name: string, nodeId: string): string[] {
  return connected(view, name, nodeId, true);
}

/** Merges all sets of data that are connected with `name` through common members. */
function connected(view: View, name: string, nodeId: string, isBackup: boolean): string[] {
  const volume = view.get("volume", name);
  const sets = volume && isLeft(volume, nodeId)
    ? setsLeftBehind(view, nodeId)
    : setsInUse(view, name, nodeId, isBackup);
  return namesConnectedTo(name, sets);
}

function namesConnectedTo(name: string, sets: readonly (readonly string[])[]): string[] {
  const found = new Set([name]);
  let sizeBefore = 0;
  while (found.size > sizeBefore) {
    sizeBefore = found.size;
    for (const set of sets) {
      if (!set.some((member) => found.has(member))) continue;
      for (const member of set) found.add(member);
    }
  }
  return [...found].sort();
}

/** The sets of names that belong together directly. The sets can overlap. */
function setsInUse(view: View, name: string, nodeId: string, isBackup: boolean): string[][] {
  // Data on shared storage, and data that a person has given up, belongs to no set. Nor does data
  // that its app has dropped, although an old task on a lost node can still mount it.
  const isThere = (dataName: string) => {
    const place = placeOn(view.get("volume", dataName), nodeId);
    return place !== undefined && !place.Shared && !place.Dismissed &&
      !isDropped(view, dataName, nodeId);
  };
  const namesOf = (task: Task): string[] => {
    // A folder whose node the task merely prefers does not "count", unless it is the one asked for.
    const relevant = dataOf(view, task).filter((data) => data.counts || data.name === name);
    // A backup leaves out the data of other stacks that the task only reads.
    const own = relevant.filter((data) =>
      !isBackup || data.writes || !isOutsideReader(view, task, data.name)
    );
    // A mount inside another one is data of its own if a symbolic link leads out of the outer one.
    const names = [...own.map((data) => data.name), ...linkedOut(view, task.Spec, nodeId)];
    return isBackup ? names : [...names, ...foldersReadInPart(view, task)];
  };
  const tasks = tasksOn(view, nodeId);
  const stacks = Map.groupBy(tasks, (task) => task.ServiceAnnotations?.Labels?.[STACK_LABEL]);
  stacks.delete(undefined);
  const nested = [...stacks.values()].flatMap((stackTasks) =>
    nestedPairs(stackTasks.flatMap(namesOf))
  );
  return [
    ...nested,
    ...tasks.map((task) => [task, ...matesTasks(view, task)].flatMap(namesOf)),
    ...setsOfRemovedServices(view, nodeId),
    ...isBackup ? [] : coveredDataOn(view, nodeId),
  ].map((set) => set.length > 1 ? set.filter(isThere) : []);
}

/**
 * Pairs each folder with those of the folders that contain it. An inner folder that is a symbolic
 * link needs the outer one too, because the link is stored there.
 */
function nestedPairs(names: readonly string[]): string[][] {
  const folders = new Set(names.filter(isFolder));
  return [...folders].flatMap((inner) => {
    const segments = inner.split("/");
    const ancestors = segments.map((_, i) => segments.slice(0, i).join("/"));
    return ancestors.filter((outer) => folders.has(outer)).map((outer) => [outer, inner]);
  });
}

/**
 * The names of the data that each service has left on the node. Data is left when all its replicas
 * have gone on with data on another node, or when a person has given it up.
 */
function setsLeftBehind(view: View, nodeId: string): string[][] {
  const left = [...view.all("volume")]
    .filter((volume) => isLeft(volume, nodeId) && !isSharedFolder(view, volume.ID));
  const uses = left.flatMap((volume) => {
    // `fleet volume reset` forgets the slots of the data, so the services that mount it stand in.
    const services = placeOn(volume, nodeId)!.Users?.map(({ Slot }) => serviceOfSlot(Slot)) ??
      servicesMounting(view, volume.ID).map(({ Spec }) => Spec.Name ?? "");
    return services.map((service) => ({ service, name: volume.ID }));
  });
  return [...Map.groupBy(uses, ({ service }) => service).values()]
    .map((set) => set.map(({ name }) => name));
}

/** The data of each replica (slot) whose service no longer exists. */
function setsOfRemovedServices(view: View, nodeId: string): string[][] {
  // Folders tie tasks to their node only under the cluster's policy `stay`.
  const foldersCount = clusterOf(view)?.Policy?.Volumes === "stay";
  const isDataOf = (slot: string, name: string) =>
    currentUses(view, view.get("volume", name), nodeId).some(({ Slot }) => Slot === slot);
  return [...dataBySlot(view, nodeId)]
    .filter(([slot]) => !nextTaskOf(view, slot))
    .map(([slot, names]) => names.filter((name) => isDataOf(slot, name)))
    .map((names) => names.filter((name) => foldersCount || !isFolder(name)))
    .map((names) => names.filter((name) => !isDeletedLeftover(view, name, nodeId)));
}
