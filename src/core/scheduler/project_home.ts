/** Decides on which node a Compose project runs. */
import { matches, parseConstraints } from "../../model/services/constraint.ts";
import { isAwaited, type Node } from "../../model/nodes/node.ts";
import type { ProjectHome } from "../../model/stacks/project_home.ts";
import { servicesOfProject } from "../../model/relations.ts";
import type { Service } from "../../model/services/service.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import { machineOf } from "../data/location/machine_tie.ts";
import { firstTaskOf, usedData } from "../data/location/project_data.ts";
import { folderTies } from "../data/location/project_folders.ts";
import { arrivedOn, causeOfArrival, causeOfLeaving, withStateOfHome } from "./away.ts";
import { isAvailable } from "./filters.ts";

export const isAllowedOn = ({ Spec }: Service, node: Node): boolean =>
  parseConstraints(Spec.TaskTemplate?.Placement?.Constraints ?? [])
    .every((constraint) => matches(constraint, node));

/** The ids of the nodes with the service's data and folders. */
const dataNodes = (view: View, service: Service): string[] =>
  [...usedData(view, service), ...folderTies(view, firstTaskOf(view, service))]
    .map(({ nodeId }) => nodeId);

/** The ids of the nodes that the service cannot leave by itself. */
export const anchorsOf = (view: View, service: Service): string[] =>
  dataNodes(view, service).concat(machineOf(view, firstTaskOf(view, service))?.ID ?? []);

/** The id of the node on which the service runs or starts, or has last run. */
export function lastNode(view: View, { ID }: Service): string | undefined {
  const tasks = [...view.tasksOfService(ID)];
  const newestFirst = tasks.filter(isAcceptedByNode)
    .sort((a, b) => a.CreatedAt + a.ID < b.CreatedAt + b.ID ? 1 : -1);
  // The times come last, because an old task looks newest after the clock was set back.
  const replacedIds = new Set(tasks.filter(isWanted).map(({ Replaces }) => Replaces));
  const last = newestFirst.find(isWanted) ?? newestFirst.find((task) => replacedIds.has(task.ID));
  return (last ?? newestFirst[0])?.NodeID;
}

const isAcceptedByNode = ({ NodeID, RunningAt, Status }: Task): boolean =>
  Boolean(NodeID && (RunningAt || !["failed", "rejected"].includes(Status.State)));

const isWanted = ({ DesiredState }: Task): boolean =>
  DesiredState === "running" || DesiredState === "ready";

/**
 * The node for a project whose services are all new: its earlier node, or else the node with its
 * folder, unless its data is elsewhere.
 */
export function startingNode(
  view: View,
  project: string,
  { earlierId, folderId }: Record<"earlierId" | "folderId", string | undefined>,
): string | undefined {
  const services = servicesOfProject(view, project);
  const earlier = view.get("node", earlierId ?? "");
  const folder = view.get("node", folderId ?? "");
  const dataFor = (node: Node): string[] =>
    services.filter((service) => isAllowedOn(service, node))
      .flatMap((service) => dataNodes(view, service));
  const suits = (node: Node, suitsWithoutData: boolean): boolean =>
    dataFor(node).length === 0 ? suitsWithoutData : dataFor(node).includes(node.ID);
  if (earlier && suits(earlier, isAvailable({ node: earlier }))) return earlier.ID;
  if (folder && suits(folder, true)) return folder.ID;
  return earlier && dataFor(earlier)[0];
}

/**
 * The project's record after the latest changes of data, nodes and tasks; `stored` itself if
 * nothing changes. Undefined while the project has no record and is spread over several nodes.
 */
export function nextRecord(
  view: View,
  project: string,
  stored: ProjectHome | undefined,
  nowMs: number,
): ProjectHome | undefined {
  if (!stored) return firstRecord(view, project);
  return followData(view, project, stored, nowMs) ??
    leaveUnavailableNode(view, project, stored, nowMs) ??
    withStateOfHome(view, stored, nowMs);
}

/** A project without a record is at home on the node on which all of it runs. */
function firstRecord(view: View, project: string): ProjectHome | undefined {
  const NodeID = commonNode(view, servicesOfProject(view, project), isAllowedOn);
  return NodeID === undefined ? undefined : { NodeID };
}

/**
 * Once the project has had data on its node, it follows that data to one other node. Returns
 * undefined if the record stays as it is.
 */
function followData(
  view: View,
  project: string,
  stored: ProjectHome,
  nowMs: number,
): ProjectHome | undefined {
  const node = view.get("node", stored.NodeID);
  const nodesWithData = new Set(
    servicesOfProject(view, project)
      .filter((service) => !node || isAllowedOn(service, node))
      .flatMap((service) => usedData(view, service))
      .map(({ nodeId }) => nodeId),
  );
  if (nodesWithData.has(stored.NodeID)) {
    return stored.HasData ? undefined : { ...stored, HasData: true };
  }
  if (!stored.HasData || nodesWithData.size !== 1) return undefined;
  const nodeId = [...nodesWithData][0]!;
  const cause = causeOfArrival(view, project, { from: stored.NodeID, to: nodeId });
  return { ...arrivedOn(view, stored, { nodeId, cause, nowMs }), HasData: true, Gathers: true };
}

/**
 * If the project's node takes no tasks, the project takes the node to which all its services have
 * gone. While a service waits for the old node, the others must gather there when it is back.
 * Returns undefined if the record stays as it is.
 */
function leaveUnavailableNode(
  view: View,
  project: string,
  stored: ProjectHome,
  nowMs: number,
): ProjectHome | undefined {
  const node = view.get("node", stored.NodeID);
  if (node && (isAwaited(node) || isAvailable({ node }))) return undefined;
  const services = servicesOfProject(view, project).filter((service) => needsNode(view, service));
  // Services that their constraints keep off the node have not left it.
  const isUnaffected = node && services.length > 0 &&
    !services.some((service) => isAllowedOn(service, node));
  if (isUnaffected) return undefined;
  const nodeId = commonNode(view, services, () => true);
  if (nodeId === undefined) return stored.Gathers ? undefined : { ...stored, Gathers: true };
  return arrivedOn(view, stored, { nodeId, cause: causeOfLeaving(node), nowMs });
}

/** Whether the service is tied to a node, or has a task that must run. */
function needsNode(view: View, service: Service): boolean {
  return anchorsOf(view, service).length > 0 ||
    [...view.tasksOfService(service.ID)].some(isWanted);
}

/** The id of the available node that has all services that belong there. */
function commonNode(
  view: View,
  services: readonly Service[],
  belongs: (service: Service, node: Node) => boolean,
): string | undefined {
  const places = services.flatMap((service) => {
    const anchors = anchorsOf(view, service);
    return (anchors.length > 0 ? anchors : [lastNode(view, service)])
      .flatMap((id) => id === undefined ? [] : { service, id });
  });
  return [...new Set(places.map(({ id }) => id))].find((candidate) => {
    const node = view.get("node", candidate);
    return node && isAvailable({ node }) &&
      places.every(({ service, id }) => id === candidate || !belongs(service, node));
  });
}
