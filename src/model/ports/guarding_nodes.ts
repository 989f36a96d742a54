/** The firewall of an app's machine also decides who reaches the app through other nodes. */
import type { Node } from "../nodes/node.ts";
import { nodesThatBlock } from "../relations.ts";
import type { PortConfig } from "../services/service_spec.ts";
import { recordOfProject } from "../stacks/project_home.ts";
import { isOnNode } from "../tasks/task_transitions.ts";
import type { View } from "../view.ts";
import type { BlockedClients } from "./blocked_clients.ts";
import { type ExposedService, isOpenedOn } from "./exposure.ts";
import { hasLocalMesh } from "./node_mesh.ts";
import { isLocalPort } from "./port_source.ts";

const isAbsent = ({ Status, Spec }: Node): boolean =>
  Status.State === "down" || Spec.Availability === "drain";

/** Whether the node is the service's home, or a drain or a failure has made the service leave it. */
function isHomeOf(view: View, { ID, Spec }: ExposedService, node: Node): boolean {
  const home = recordOfProject(view, Spec.Labels?.["com.docker.stack.namespace"] ?? "");
  if (home) return node.ID === (home.Away?.HomeID ?? home.NodeID);
  return isAbsent(node) && [...view.tasksOfService(ID)].some(({ NodeID }) => NodeID === node.ID);
}

const hasTaskOf = (view: View, { ID }: ExposedService, node: Node): boolean =>
  [...view.tasksOfService(ID)].some((task) =>
    task.NodeID === node.ID && isOnNode(task.Status.State)
  );

/** Whether the node's firewall guards the service on the other nodes too. */
export const isGuardOf = (view: View, service: ExposedService, node: Node): boolean =>
  isHomeOf(view, service, node) || hasTaskOf(view, service, node);

/** What the firewall of the node `guard` means for one port of the node `entry`. */
export interface CarriedBlock {
  readonly guard: Node;
  readonly clients: readonly string[];
  /** Whether some of the clients are only blocked because fleet cannot read a rule. */
  readonly isInDoubt: boolean;
}

/** The clients that the node `entry` must refuse at a port, because other nodes block them. */
export function carriedBlocks(
  view: View,
  service: ExposedService,
  port: PortConfig,
  entry: Node,
): CarriedBlock[] {
  const guards = [...nodesThatBlock(view)].filter(({ ID }) => ID !== entry.ID);
  if (guards.length === 0 || isOpenedOn(service, entry)) return [];
  const forwards = !hasLocalMesh(entry) && !isLocalPort(service.Spec, port);
  const own = reportOf(entry, port);
  return guards.flatMap((guard) => {
    const { Clients, Doubtful } = reportOf(guard, port) ?? {};
    if (!Clients || !(forwards ? isGuardOf : isHomeOf)(view, service, guard)) return [];
    // A node that has the same unread rules applies them itself.
    const isInDoubt = Doubtful !== undefined && Doubtful.Fingerprint !== own?.Doubtful?.Fingerprint;
    const clients = isInDoubt ? [...Clients, ...Doubtful.Clients] : Clients;
    return clients.length > 0 ? [{ guard, clients, isInDoubt }] : [];
  }).sort((a, b) => a.guard.ID < b.guard.ID ? -1 : 1);
}

export const reportOf = ({ Description }: Node, port: PortConfig): BlockedClients | undefined =>
  Description?.Overlay?.Blocked?.find(({ Ports }) => Ports.includes(blockedKey(port)));

const blockedKey = ({ Protocol, PublishedPort }: PortConfig): string =>
  `${Protocol || "tcp"}/${PublishedPort}`;
