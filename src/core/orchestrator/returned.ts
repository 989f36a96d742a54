/** A node that returns keeps each task that nothing has replaced elsewhere. */
import { hasFixedAddress } from "../../model/networks/endpoint_options.ts";
import type { Node } from "../../model/nodes/node.ts";
import { losesAddress } from "../../model/networks/renumbering.ts";
import { isJobMode, modeOf, type Service } from "../../model/services/service.ts";
import { slotName, type Task } from "../../model/tasks/task.ts";
import { assertTransition } from "../../model/tasks/task_transitions.ts";
import type { Change, View } from "../../model/view.ts";
import { placeOfSlot, placeOn } from "../data/location/places.ts";
import { mustLeaveData } from "../data/jobs/switching.ts";
import { dataOf } from "../data/location/task_data.ts";
import { unheardNodes } from "../data/waits/unheard_nodes.ts";
import { hasOldSpec } from "./dirty.ts";
import { openIterations } from "./runs.ts";
import { isWanted } from "./slots.ts";
import { workingState } from "./supervise.ts";

/** The kept tasks must fit in one entry of the log, which has 1.5 MiB. Further tasks are replaced. */
const MAX_BYTES = 1024 * 1024;

/**
 * Takes back the shutdown of a down node's tasks, and removes their successors that have no node.
 * Store the changes in the entry that makes the node ready: the node then never hears of the
 * shutdown, and no successor gets a node in between.
 */
export function keepTasks(view: View, nodeId: string): Change[] {
  const node = view.get("node", nodeId);
  const since = node?.DownSince;
  if (node?.Status.State !== "down" || since === undefined) return [];
  if (node.Spec.Availability === "drain") return [];
  const changes = new Map<string, Change>();
  let bytes = 0;
  for (const task of [...view.tasksOfNode(nodeId)].sort((a, b) => a.ID < b.ID ? -1 : 1)) {
    const service = view.get("service", task.ServiceID ?? "");
    if (!service || !isLostOnly(service, task, since) || !mayGoOn(view, service, task)) continue;
    const others = slotMates(view, task);
    if (others.some((other) => hasReplaced(other, node, since))) continue;
    // A task that is still wanted is written too, so that a shutdown on its way loses the race.
    const object = isWanted(task) ? task : { ...task, DesiredState: workingState(service) };
    bytes += new TextEncoder().encode(JSON.stringify(object)).length;
    if (bytes > MAX_BYTES) break;
    assertTransition("dispatcher", task, object);
    changes.set(task.ID, { op: "update", table: "task", object });
    for (const other of isWanted(task) ? [] : others) {
      if (other.NodeID !== undefined || !(isWanted(other) || other.CreatedAt >= since)) continue;
      changes.set(other.ID, { op: "remove", table: "task", id: other.ID });
    }
  }
  return [...changes.values()];
}

/** Whether the task had started, and was still meant to run when its node went down. */
function isLostOnly(service: Service, task: Task, downSince: string): boolean {
  if (task.Slot === undefined || !["starting", "running"].includes(task.Status.State)) return false;
  if (isWanted(task)) return true;
  // The client of a one-off container has been told of its end.
  if (task.DesiredState !== "shutdown" || task.UpdatedAt < downSince || service.OneOff) {
    return false;
  }
  return !isJobMode(modeOf(service.Spec)) ||
    openIterations(service).includes(task.JobIteration?.Index ?? 0);
}

/** Whether the task still has its addresses, and its data is the one that its slot must use. */
function mayGoOn(view: View, service: Service, task: Task): boolean {
  if (task.Regroup || task.Renew || losesAddress(view, task)) return false;
  if (task.NetworksAttachments?.some(({ NetworkID }) => !view.get("network", NetworkID))) {
    return false;
  }
  // Another service may have got an address that this one no longer asks for.
  if (hasFixedAddress(task.Spec) && hasOldSpec(service, task)) return false;
  return !mustLeaveData(view, task) && dataOf(view, task).every(({ name }) => {
    const volume = view.get("volume", name);
    const place = placeOfSlot(volume, slotName(task));
    return (!place || place.Shared || place.NodeID === task.NodeID) &&
      !placeOn(volume, task.NodeID!)?.Dismissed && unheardNodes(view, task).length === 0;
  });
}

const slotMates = (view: View, { ID, ServiceID, Slot, JobIteration }: Task): Task[] =>
  [...view.tasksOfService(ServiceID!)].filter((other) =>
    other.ID !== ID && other.Slot === Slot && other.JobIteration?.Index === JobIteration?.Index
  );

/** Whether `other` is on another node, or has been there while `node` was down. */
const hasReplaced = (other: Task, node: Node, downSince: string): boolean =>
  other.NodeID !== undefined && other.NodeID !== node.ID &&
  (isWanted(other) || other.CreatedAt >= downSince);
