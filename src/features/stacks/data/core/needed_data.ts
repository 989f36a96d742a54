/**
 * Lists the volumes and folders that the services of a deployment would start on, each with its
 * possible nodes. The checks for lost data and for second writers read this list.
 */
import { placeOfSlot } from "@/src/core/data/location/places.ts";
import { whyRuledOut } from "@/src/core/data/location/ruled_out.ts";
import { dataOf } from "@/src/core/data/location/task_data.ts";
import { MAX_RECORDED_SLOT } from "@/src/core/data/location/uses.ts";
import { type Whereabouts, whereaboutsOf } from "@/src/core/data/location/whereabouts.ts";
import { newTask, type Place } from "@/src/core/orchestrator/new_task.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { timeMs } from "@/src/model/meta.ts";
import { isCronjob } from "@/src/model/services/schedule_labels.ts";
import type { Service } from "@/src/model/services/service.ts";
import { resumedSpec } from "@/src/model/services/stopped.ts";
import { slotName, type Task } from "@/src/model/tasks/task.ts";
import type { DataMount } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { VolumePlace } from "@/src/model/data/volume.ts";

/** One volume or folder that one task would mount. */
export interface NeededMount extends DataMount {
  /** The task that the slot would get next. It is made up for this check, and never stored. */
  readonly task: Task;
  /**
   * The records of the data that the task would get. Empty if the data is new to the cluster, or is
   * a folder that does not tie its task to a node.
   */
  readonly places: readonly VolumePlace[];
  /** The nodes on which the task could meet the data. */
  readonly nodeIds: readonly string[];
}

/**
 * Returns one entry for each volume or folder of each task that the services would start.
 * @param view the cluster after the deployment's writes
 * @param names the names of the services
 */
export function neededData(view: View, names: readonly string[]): NeededMount[] {
  const services = names.flatMap((name) => view.byName("service", name) ?? []);
  const servicesWithMounts = services.filter(({ Spec }) => mountsOf(Spec).length > 0);
  const tasks = servicesWithMounts.flatMap((service) => nextTasks(view, service));
  return tasks.flatMap((task) => dataOf(view, task).map((data) => neededMount(view, task, data)));
}

/** A volume or folder as a task's spec names it. */
type TaskData = ReturnType<typeof dataOf>[number];

function neededMount(view: View, task: Task, data: TaskData): NeededMount {
  const found = locate(view, task, data);
  // A task can start without a folder that it only prefers, so that folder's nodes do not count.
  const tiesTaskToNode = data.counts;
  const places = tiesTaskToNode && found ? found.places : [];
  const nodeIds = possibleNodeIds(view, task, places);
  // `found.data` has another name if the slot has used the folder under an earlier path.
  return { ...data, ...found?.data, task, places, nodeIds };
}

/**
 * Where the task would find the data. Undefined if it would begin with new data. A task of a global
 * service has its node already, and gets only the data that its slot has used last.
 */
function locate(
  view: View,
  task: Task,
  data: TaskData,
): Pick<Whereabouts, "data" | "places"> | undefined {
  const volume = view.get("volume", data.name);
  if (task.NodeID === undefined) return whereaboutsOf(view, task, data, volume);
  const lastUsed = placeOfSlot(volume, slotName(task));
  return lastUsed && { data, places: [lastUsed] };
}

/** The task's own node, or else the nodes with its data, or else all nodes that could run it. */
function possibleNodeIds(
  view: View,
  task: Task,
  places: readonly VolumePlace[],
): string[] {
  if (task.NodeID !== undefined) return [task.NodeID];
  if (places.length > 0) return places.map(({ NodeID }) => NodeID);
  const nodes = [...view.all("node")];
  return nodes.filter((node) => !whyRuledOut(view, task, node)).map(({ ID }) => ID);
}

/** The next task of each slot. A stopped or scheduled service counts with its future replicas. */
function nextTasks(view: View, service: Service): Task[] {
  const { Mode = {} } = resumedSpec(service.Spec) ?? service.Spec;
  const situation = { view, nowMs: timeMs(service.UpdatedAt), newId: () => "trial" };
  const taskFor = (slotOrNode: Place) => newTask(situation, service, slotOrNode, {});
  if (Mode.Global || Mode.GlobalJob) {
    const tasks: Task[] = [];
    for (const node of view.all("node")) {
      const task = taskFor({ nodeId: node.ID });
      if (!whyRuledOut(view, task, node)) tasks.push(task);
    }
    return tasks;
  }
  if (Mode.ReplicatedJob) return [taskFor({ slot: 0 })];
  const { Replicas = 1 } = Mode.Replicated ?? {};
  const replicas = isCronjob(service.Spec) ? 1 : Replicas;
  // The cluster records no data for higher slots, so there is nothing to check for them.
  const length = Math.min(replicas, MAX_RECORDED_SLOT);
  return Array.from({ length }, (_, index) => taskFor({ slot: index + 1 }));
}
