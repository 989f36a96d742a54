import type { Assignment, Assignments } from "../../model/calls/session.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import type { Task } from "../../model/tasks/task.ts";
import { commonMounts, writtenSources } from "../../model/data/task_data.ts";
import { withStoredEdits } from "../../model/project_files/stored_edits.ts";
import { ingressNetwork, meshedServices, networksOfTask } from "../../model/relations.ts";
import { isOnNode } from "../../model/tasks/task_transitions.ts";
import { type Applied, clusterOf, type View } from "../../model/view.ts";
import { addNetworks, networkOf, serviceOf, taskEndpoint } from "./network_assignments.ts";
import { withLabelsForNode } from "./task_labels.ts";
import { type StoredFeature, type TableName, tablesIn } from "../../model/objects.ts";
import { dashboardLimits, serviceLimits, taskLimits } from "./port_limits.ts";
import { isMeshed } from "../../model/services/service.ts";

type Kind = Assignment["kind"];

/** An object whose assignments can be computed on their own. A task includes its endpoint. */
export interface Part {
  readonly kind: "task" | "service" | "network";
  readonly id: string;
}

export interface DispatcherFeature extends StoredFeature {
  /** Adds what the feature needs on a node that has these tasks. */
  assign?(set: Map<string, Assignment>, view: View, tasks: readonly Task[], nodeId: string): void;
  /** The nodes whose assignments must be computed again after a change. */
  reach?(view: View, change: Applied): Iterable<string>;
}

export const assigning = (features: readonly DispatcherFeature[]): DispatcherFeature[] =>
  features.filter(({ assign, reach }) => assign ?? reach);

/** The tables from which the kernel and the features compute assignments. */
export const assignedTables = (view: View): TableName[] => [
  ...["cluster", "network", "service", "task", "node", "protection"] as const,
  ...assigning(view.features).flatMap(({ tables }) => tablesIn(tables)),
];

/** The assignments of one node: its tasks, and what they need, such as secrets and networks. */
export function assignmentsOf(view: View, nodeId: string): Map<string, Assignment> {
  const set = new Map<string, Assignment>();
  const tasks = [...view.tasksOfNode(nodeId)].filter(isAssigned).sort((a, b) =>
    a.ID < b.ID ? -1 : 1
  );
  for (const task of tasks) {
    const forNode = taskForNode(view, task);
    set.set(`task/${task.ID}`, { kind: "task", id: task.ID, task: forNode });
    if (isTerminal(task.Status.State) || compareStates(task.DesiredState, "complete") > 0) continue;
    const container = forNode.Spec.ContainerSpec;
    for (const { SecretID } of container?.Secrets ?? []) addFile(set, view, "secret", SecretID);
    for (const { ConfigID } of container?.Configs ?? []) addFile(set, view, "config", ConfigID);
  }
  addNetworks(set, view, nodeId, tasks);
  addLimits(set, view, nodeId, tasks);
  for (const feature of assigning(view.features)) feature.assign?.(set, view, tasks, nodeId);
  return set;
}

function addLimits(
  set: Map<string, Assignment>,
  view: View,
  nodeId: string,
  tasks: readonly Task[],
): void {
  const node = view.get("node", nodeId);
  if (!node) return;
  const services = hasMesh(set, view) ? [...meshedServices(view)] : [];
  const limits = [
    dashboardLimits(view, node),
    ...services.map((service) => serviceLimits(view, service, node)),
    ...tasks.map((task) => taskLimits(view, task, node)),
  ];
  for (const item of limits) if (item) set.set(`limits/${item.id}`, item);
}

const hasMesh = (set: ReadonlyMap<string, Assignment>, view: View): boolean =>
  set.has(`network/${ingressNetwork(view)?.ID}`);

const taskForNode = (view: View, task: Task): Task =>
  withLabelsForNode(view, withStoredEdits(view, task));

function isAssigned({ Status }: Task): boolean {
  return compareStates(Status.State, "assigned") >= 0;
}

/** Whether the node needs nothing else for this task: no file, network, anchor or domain. */
export function standsAlone(view: View, { Spec, NetworksAttachments, ServiceID }: Task): boolean {
  return NetworksAttachments === undefined && !Spec.ContainerSpec?.Secrets?.length &&
    writtenSources(Spec).length === 0 && commonMounts(Spec).length === 0 &&
    !Spec.ContainerSpec?.Configs?.length &&
    ServiceID !== clusterOf(view)?.Web?.ServiceID;
}

/** Whether an update leaves what the node needs for this task as it is. */
export function hasSameNeeds(before: Task, after: Task): boolean {
  const isActive = ({ Status, DesiredState }: Task) =>
    isOnNode(Status.State) && compareStates(DesiredState, "complete") <= 0;
  return isActive(before) && isActive(after) && before.NodeID === after.NodeID &&
    before.Spec === after.Spec && sameValue(networksOfTask(before), networksOfTask(after));
}

/**
 * Brings a node's `set` up to date in place, and returns the difference as {@link diffAssignments}
 * does. Only the parts with the ids in `changed` may have changed, and the node must still need the
 * same files and networks. The work does not depend on the size of the set.
 */
export function refreshParts(
  set: Map<string, Assignment>,
  view: View,
  changed: { readonly nodeId: string } & { readonly [K in Part["kind"]]?: Iterable<string> },
  appliesTo: number,
): Assignments | undefined {
  const update: Assignment[] = [];
  const remove: { kind: Kind; id: string }[] = [];
  const refresh = (kind: Kind, id: string, item: Assignment | undefined) => {
    const key = `${kind}/${id}`;
    const old = set.get(key);
    if (item) {
      if (!old || !sameForNode(old, item)) update.push(item);
      set.set(key, item);
    } else if (set.delete(key)) remove.push({ kind, id });
  };
  const node = view.get("node", changed.nodeId);
  const isKnown = (networkId: string) => set.has(`network/${networkId}`);
  for (const id of [...changed.network ?? []].filter(isKnown).sort()) {
    const network = view.get("network", id);
    refresh("network", id, network && networkOf(view, network, changed.nodeId));
  }
  for (const id of [...changed.service ?? []].sort()) {
    const service = view.get("service", id);
    refresh("service", id, service && serviceOf(view, service, isKnown, node));
    const isServed = service && node && isMeshed(service) && hasMesh(set, view);
    refresh("limits", id, isServed ? serviceLimits(view, service, node) : undefined);
  }
  for (const id of [...changed.task ?? []].sort()) {
    const task = view.get("task", id);
    const isOwn = task?.NodeID === changed.nodeId && isAssigned(task);
    refresh(
      "task",
      id,
      isOwn ? { kind: "task", id, task: taskForNode(view, task) } : undefined,
    );
    refresh("limits", id, isOwn && node ? taskLimits(view, task, node) : undefined);
    refresh("endpoint", id, task && taskEndpoint(view, task, isKnown));
  }
  return incremental(update, remove, appliesTo);
}

/**
 * Whether the update of a task can change the assignments of its node. Most updates cannot: they
 * are the node's own reports that the task has made progress.
 */
export function changesAssignments(before: Task, after: Task): boolean {
  return !isOnNode(before.Status.State) || !isOnNode(after.Status.State) ||
    before.NodeID !== after.NodeID ||
    before.DesiredState !== after.DesiredState || before.Spec !== after.Spec ||
    after.StopGrace !== before.StopGrace ||
    before.NetworksAttachments !== undefined || after.NetworksAttachments !== undefined;
}

function addFile(
  set: Map<string, Assignment>,
  view: View,
  kind: "secret" | "config",
  id: string | undefined,
): void {
  const object = id === undefined ? undefined : view.get(kind, id);
  if (!object || set.has(`${kind}/${object.ID}`)) return;
  set.set(`${kind}/${object.ID}`, {
    kind,
    id: object.ID,
    name: object.Spec.Name ?? "",
    data: object.Spec.Data ?? "",
    ...(object.Spec.Templating?.Name ? { template: true } : {}),
  });
}

/** Builds the first message of a session, which contains the complete assignment set. */
export function completeAssignments(
  set: ReadonlyMap<string, Assignment>,
  resultsIn: number,
): Assignments {
  return { kind: "complete", appliesTo: 0, resultsIn, update: [...set.values()], remove: [] };
}

/**
 * The difference between two assignment sets, or undefined if no change is relevant to the node.
 */
export function diffAssignments(
  before: ReadonlyMap<string, Assignment>,
  after: ReadonlyMap<string, Assignment>,
  appliesTo: number,
): Assignments | undefined {
  const update: Assignment[] = [];
  for (const [key, item] of after) {
    const old = before.get(key);
    if (!old || !sameForNode(old, item)) update.push(item);
  }
  const remove: { kind: Kind; id: string }[] = [];
  for (const [key, { kind, id }] of before) if (!after.has(key)) remove.push({ kind, id });
  return incremental(update, remove, appliesTo);
}

function incremental(
  update: Assignments["update"],
  remove: Assignments["remove"],
  appliesTo: number,
): Assignments | undefined {
  if (update.length === 0 && remove.length === 0) return undefined;
  return { kind: "incremental", appliesTo, resultsIn: appliesTo + 1, update, remove };
}

/**
 * Whether two assignments are equivalent from the node's point of view. A task's state is ignored,
 * because the node reported that state itself.
 */
function sameForNode(a: Assignment, b: Assignment): boolean {
  if (a === b) return true;
  if (a.kind === "task" && b.kind === "task") return sameTask(a.task, b.task);
  if ("data" in a && "data" in b) return a.kind === b.kind && a.data === b.data;
  return a.kind !== "task" && JSON.stringify(a) === JSON.stringify(b);
}

function sameTask(a: Task, b: Task): boolean {
  if (a.DesiredState !== b.DesiredState || !sameValue(a.Spec, b.Spec)) return false;
  if (a.Status.RevivedAt !== b.Status.RevivedAt || !sameValue(a.StopGrace, b.StopGrace)) {
    return false;
  }
  // Compare addresses only for a standalone container, which can get a new address each time it
  // starts. A service's task keeps its addresses.
  return !a.Spec.NetworkAttachmentSpec || sameValue(a.NetworksAttachments, b.NetworksAttachments);
}

export function sameValue(a: unknown, b: unknown): boolean {
  return a === b || JSON.stringify(a) === JSON.stringify(b);
}
