/**
 * Tries the scheduler's placement of a service's tasks, and stores nothing. A deployment learns
 * this way whether a task would get no node, and why.
 */
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { isOutdated } from "@/src/core/orchestrator/dirty.ts";
import { nodeTestOf } from "@/src/core/orchestrator/global.ts";
import { newTask, type Place } from "@/src/core/orchestrator/new_task.ts";
import { isLive, isVacated, nodeKey, slotKey } from "@/src/core/orchestrator/slots.ts";
import { Claims } from "@/src/core/scheduler/claims.ts";
import { chosenPlace } from "@/src/core/scheduler/data.ts";
import { isAvailable } from "@/src/core/scheduler/filters.ts";
import { PlacementGroup } from "@/src/core/scheduler/group.ts";
import { isBooked, NodeInfo } from "@/src/core/scheduler/node_info.ts";
import { dependenciesOf } from "@/src/model/services/dependencies.ts";
import { timeMs } from "@/src/model/meta.ts";
import { isAwaited, type Node } from "@/src/model/nodes/node.ts";
import { isJobMode, modeOf, replicasOf, type Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { sentenceOf, type Wait } from "@/src/model/tasks/wait.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";

/** The number of tasks that are tried. Further replicas count as placed. */
const MAX_TRIED = 1_000;
/**
 * The placement is tried as of this long after the service's change. Right after a change, the
 * scheduler can still make a task with new data wait.
 */
const SETTLED_MS = 10_000;

/** The first task of a service that would get no node. */
interface Unplaced {
  readonly wait: Wait;
  readonly sentence: string;
  /** Whether the service would have no task at all. */
  readonly isTotal: boolean;
}

/**
 * Says why some of the service's tasks would get no node. Undefined if all would get one. Whatever
 * time may resolve counts in the service's favour: dependencies, tasks that will end, data that is
 * being moved, nodes that reconnect.
 */
export const placementProblem = (view: View, service: Service): string | undefined =>
  firstUnplaced(view, service, (node) => node)?.sentence;

/**
 * Whether the task waits because nodes do not suit it, rather than for data or other services.
 * `data-no-room` counts too: the node with the task's data cannot take the task.
 */
export const isAboutFit = (wait: Wait | undefined): boolean =>
  wait !== undefined && wait.Kind !== "dependency" &&
  (wait.Kind === "data-no-room" || !wait.Kind.startsWith("data-"));

function asIfReady(node: Node): Node {
  return { ...node, Status: { ...node.Status, State: "ready" } };
}

function asIfReadyAndActive(node: Node): Node {
  return { ...asIfReady(node), Spec: { ...node.Spec, Availability: "active" } };
}

/** Whether some task would get no node even after all lost nodes have returned. */
export const lacksNodeForGood = (view: View, service: Service): boolean =>
  isAboutFit(firstUnplaced(view, service, asIfReady)?.wait);

/** Says why no task of the service would get a node, even if all nodes were up and active. */
export function fitsNowhere(view: View, service: Service): string | undefined {
  const { wait, sentence, isTotal } = firstUnplaced(view, service, asIfReadyAndActive) ?? {};
  // `data-barred` means that the node with the task's data is ruled out, here by the spec.
  const suitsNoNode = isAboutFit(wait) || wait?.Kind === "data-barred";
  return isTotal && suitsNoNode ? sentence : undefined;
}

/**
 * A sentence if no node meets a global service's constraints, and else undefined. Such a service
 * gets no task at all, so no task could show the reason.
 */
export function lacksNodeOfGlobal(view: View, service: Service): string | undefined {
  if (!modeOf(service.Spec).startsWith("global")) return undefined;
  const nodes = [...view.all("node")];
  const belongsOn = nodeTestOf(view, service);
  // A node that has not described itself yet may still turn out to meet the constraints.
  const mayRun = (node: Node) => !node.Description || belongsOn(node);
  if (nodes.length === 0 || nodes.some(mayRun)) return undefined;
  return "no active node meets its constraints: change them, or the labels of a node";
}

/**
 * Places the service's missing tasks one after the other, and returns the first that gets no node.
 * @param asIf gives each node the state to assume for it
 */
function firstUnplaced(
  view: View,
  service: Service,
  asIf: (node: Node) => Node,
): Unplaced | undefined {
  const nodes = [...view.all("node")].sort((a, b) => a.ID < b.ID ? -1 : 1);
  // While a node is expected to reconnect, no prediction is made.
  if (nodes.some(isAwaited)) return undefined;
  const isGlobal = modeOf(service.Spec).startsWith("global");
  const infos = nodes.map((node) => new NodeInfo(isGlobal ? node : asIf(node)));
  const infosById = new Map(infos.map((info) => [info.node.ID, info]));
  // Booking adds a task's load to its node.
  for (const task of lastingTasks(view, service)) infosById.get(task.NodeID!)?.book(task);
  const nowMs = timeMs(service.UpdatedAt) + SETTLED_MS;
  // `claims` records which data the tasks placed so far will use. `group` chooses the nodes for
  // tasks of one spec, and is made from the first task.
  const claims = new Claims(view, nowMs);
  let group: PlacementGroup | undefined;
  const vacancies = vacanciesOf(view, service, infos);
  for (const [index, place] of vacancies.entries()) {
    const situation = { view, nowMs, newId: () => `trial${index}` };
    const task = withDummyAddresses(view, newTask(situation, service, place, {}));
    group ??= new PlacementGroup(view, infos, infosById, task, nowMs);
    const result = placeTask(task, { view, group, claims, nowMs });
    const mustWait = "Kind" in result;
    if (mustWait) {
      // A later node of a global service may still get its task.
      const placesNone = index === 0 && (!isGlobal || vacancies.length === 1);
      const title = place.nodeId ? `on ${nameOfNode(view, place.nodeId)}` : `task ${task.Slot}`;
      return {
        wait: result,
        sentence: `service ${service.Spec.Name} cannot start ${title}: ${sentenceOf(result)}`,
        isTotal: placesNone && !currentTasks(view, service).some(occupiesNode),
      };
    }
    // The next tasks must see this task's data and load on its node.
    const placed = { ...task, NodeID: result.info.node.ID, GenericResources: result.generic };
    claims.add(placed);
    result.info.count(placed, 1);
  }
  return undefined;
}

/** A node for the task, or else the reason for its wait. */
type Placement = ReturnType<PlacementGroup["place"]>;

/** The task's data decides its node if it can. Otherwise the scheduler's filters do. */
function placeTask(
  task: Task,
  context: { view: View; group: PlacementGroup; claims: Claims; nowMs: number },
): Placement {
  if (task.Slot !== undefined && hasDataThatStays(context.view, task)) {
    const byData = chosenPlace(task, context);
    // `Kind` marks a wait, and `info` a node. The third answer, to try again later, is ignored.
    if (byData && ("Kind" in byData || "info" in byData)) return byData;
  }
  return context.group.place(task);
}

const occupiesNode = (task: Task): boolean => isBooked(task) && isLive(task);

/** The tasks that are on a node, and that no update, drain or loss of a node replaces. */
function currentTasks(view: View, service: Service): Task[] {
  return [...view.tasksOfService(service.ID)].filter((task) => {
    const node = view.get("node", task.NodeID ?? "");
    return !isVacated(node) && !isOutdated(service, task, node) &&
      nodeTestOf(view, service)(node!);
  });
}

/** The tasks that keep their ports and reservations while `service` starts. */
function lastingTasks(view: View, service: Service): Task[] {
  const ending = dependenciesOf(service.Spec)
    .filter(({ condition }) => condition === "service_completed_successfully");
  return [...view.all("service")].flatMap((other) => {
    const mode = modeOf(other.Spec);
    if (isJobMode(mode) || ending.some(({ name }) => name === other.Spec.Name)) return [];
    const tasks = currentTasks(view, other).filter(occupiesNode);
    // Any of the tasks may be the one that a lower number of replicas removes.
    return mode === "replicated" && tasks.length > replicasOf(other.Spec) ? [] : tasks;
  });
}

/** Whether the task occupies its node, or has completed its work. */
function needsNoSuccessor(task: Task): boolean {
  return isLive(task) ? isBooked(task) : task.Status.State === "complete";
}

/** The slots, or the nodes of a global service, that need a new task. */
function vacanciesOf(view: View, service: Service, infos: readonly NodeInfo[]): Place[] {
  const mode = modeOf(service.Spec);
  const staying = currentTasks(view, service)
    .filter(needsNoSuccessor);
  if (mode.startsWith("global")) {
    const taken = new Set(staying.map(nodeKey));
    const belongsOn = nodeTestOf(view, service);
    return infos.filter(isAvailable)
      .filter(({ node }) => belongsOn(node) && !taken.has(node.ID))
      .map(({ node }) => ({ nodeId: node.ID }));
  }
  const taken = new Set(staying.map(slotKey));
  // A job's tasks can run one after the other.
  const wanted = isJobMode(mode)
    ? Math.min(1, service.Spec.Mode?.ReplicatedJob?.TotalCompletions ?? 1)
    : replicasOf(service.Spec);
  const open: Place[] = [];
  const count = Math.min(wanted - taken.size, MAX_TRIED);
  for (let slot = isJobMode(mode) ? 0 : 1; open.length < count; slot++) {
    if (!taken.has(String(slot))) open.push({ slot });
  }
  return open;
}

/** The scheduler recognises an overlay network by the task's address on it. */
function withDummyAddresses(view: View, task: Task): Task {
  const NetworksAttachments = (task.NetworksAttachments ?? []).map((attachment) => {
    const isOverlay = Boolean(view.get("network", attachment.NetworkID)?.VNI);
    return isOverlay ? { ...attachment, Addresses: ["0.0.0.0/0"] } : attachment;
  });
  return { ...task, NetworksAttachments };
}

/** Whether the task has data, and no move, restore or copy can give the data another node. */
function hasDataThatStays(view: View, task: Task): boolean {
  const names = dataNames(task);
  return names.length > 0 && names.every((name) => {
    const volume = view.get("volume", name);
    // A job, such as a move or a restore, reserves the volume while it works on it.
    if (reservationOf(volume)) return false;
    // A standby copy can replace the data once its source node `From` is lost.
    const { Copies = [] } = volume ?? {};
    return Copies.every(({ From }) => view.get("node", From)?.Status.State === "ready");
  });
}
