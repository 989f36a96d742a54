/**
 * Decides how the ports of a plain task are published. Its node's engine publishes them where it
 * can, so that the task sees the clients' addresses. The mesh serves the other ports, and the other
 * nodes.
 */
import { compareText } from "../../base/compare_text.ts";
import { optionsOf } from "../networks/endpoint_options.ts";
import { portKey } from "./free_ports.ts";
import { NAME_SOCKET_PORT } from "../networks/network.ts";
import type { Node } from "../nodes/node.ts";
import { isLan } from "../networks/node_networks.ts";
import { isLoopback, portAddresses } from "./port_addresses.ts";
import { eachPort } from "./port_ranges.ts";
import { servedPorts } from "./served_ports.ts";
import { isProxied, type Service } from "../services/service.ts";
import type { PortConfig } from "../services/service_spec.ts";
import { endpointText } from "../services/significant_spec.ts";
import { isSealedTask } from "../stacks/clone.ts";
import type { NetworkAttachment, Publishing, Task } from "../tasks/task.ts";
import { knowsPublishing } from "../upgrade/known_work.ts";
import type { View } from "../view.ts";
import { engineName, isOnMesh, joinedNetworks } from "./mesh_attachment.ts";

/** The engine starts two processes for each port. */
const MAX_ENGINE_PORTS = 100;

type Published = Pick<Service, "Spec" | "Endpoint">;

/**
 * Decides how a task's ports are published, when the scheduler assigns it to `node`. Undefined if
 * the mesh serves all its ports, as for any other task. Otherwise `Ports` are those that the engine
 * publishes. If the container need not join the mesh's network, `Via` is the id of its own network
 * through which the mesh reaches it.
 */
export function publishingOn(view: View, task: Task, node: Node): Publishing | undefined {
  if (!task.Plain || !knowsPublishing(node)) return undefined;
  const service = view.get("service", task.ServiceID ?? "");
  const attachments = task.NetworksAttachments ?? [];
  const ownNetworks = attachments.filter((attachment) => !isOnMesh(task, attachment));
  const usesMesh = ownNetworks.length < attachments.length;
  if (!service || !usesMesh) return undefined;
  // Only the service knows the numbers that fleet has assigned, so the task must have its ports.
  if (endpointText(service.Spec.EndpointSpec) !== endpointText(task.EndpointSpec)) return undefined;
  // The engine publishes nothing for a container whose default route is on a LAN.
  if (ownNetworks.some((attachment) => isOnLan(attachment, node))) return undefined;

  const published = { ...service, Spec: { ...service.Spec, TaskTemplate: task.Spec } };
  const Ports = portsForEngine(published, node);
  const needsMeshNetwork = isProxied(service) || Ports.length < meshPorts(published).length;
  if (needsMeshNetwork) return { Ports };
  const route = overlayRouteOf(view, ownNetworks);
  return route ? { Ports, Via: route.NetworkID } : { Ports };
}

/**
 * The ports of the mesh that the node's engine can publish. It would refuse the whole container for
 * one taken port of a range, an address that the node lacks, or a kernel without SCTP.
 */
export function portsForEngine(service: Published, node: Node): PortConfig[] {
  const addressesOf = portAddresses(service.Spec);
  const isOwn = (address: string): boolean =>
    (isLoopback(address) && address !== "::1") ||
    (node.Description?.Overlay?.OwnAddrs ?? []).includes(address);
  return meshPorts(service).filter((port) =>
    !port.Count && port.Protocol !== "sctp" && port.PublishedPort !== NAME_SOCKET_PORT &&
    (addressesOf(port) ?? []).every(isOwn)
  ).slice(0, MAX_ENGINE_PORTS);
}

const meshPorts = (service: Published): PortConfig[] =>
  servedPorts(service).filter(({ PublishMode }) => PublishMode !== "host");

/** Whether the attachment is to a network such as macvlan, which puts the container on a LAN. */
function isOnLan(attachment: NetworkAttachment, node: Node): boolean {
  if (attachment.OnNode === undefined) return false;
  const engineLans = node.Description?.Overlay?.EngineLans ?? [];
  return isLan(attachment.OnNode) || engineLans.includes(engineName(attachment));
}

/**
 * The network of the default route, if it is an overlay and not all of the networks are internal.
 */
function overlayRouteOf(
  view: View,
  networks: readonly NetworkAttachment[],
): NetworkAttachment | undefined {
  const route = defaultRouteOf(networks);
  if (!route?.Addresses || route.OnNode) return undefined;
  const areAllInternal = networks.every(({ NetworkID }) =>
    view.get("network", NetworkID)?.Spec.Internal
  );
  return areAllInternal ? undefined : route;
}

/** The id of the network through which the mesh reaches a sealed task, if the task is in the mesh. */
export function sealedRouteOf(task: Task): string | undefined {
  if (!isSealedTask(task.Spec)) return undefined;
  const joined = joinedNetworks(task);
  const usesMesh = joined.length < (task.NetworksAttachments?.length ?? 0);
  return usesMesh ? defaultRouteOf(joined)?.NetworkID : undefined;
}

/**
 * The network that the engine chooses for a container's default route: by the highest
 * `gw_priority`, then one with IPv6, then by name.
 */
function defaultRouteOf(networks: readonly NetworkAttachment[]): NetworkAttachment | undefined {
  const priority = (attachment: NetworkAttachment): number =>
    Number(optionsOf(attachment).gw_priority ?? 0);
  return networks.toSorted((a, b) =>
    priority(b) - priority(a) || Number(!a.Address6) - Number(!b.Address6) ||
    compareText(engineName(a), engineName(b))
  )[0];
}

/** All single ports that the engine publishes for the task, with those in host mode. */
export const enginePorts = ({ EndpointSpec, Publishing }: Task): PortConfig[] => [
  ...eachPort(EndpointSpec?.Ports?.filter(({ PublishMode }) => PublishMode === "host")),
  ...Publishing?.Ports ?? [],
];

/**
 * Whether a new task can reuse the container of the ended task `kept`, whose ports cannot change.
 * The container may publish fewer ports than the new task wants, because the mesh serves the rest.
 * It must not publish any other port.
 */
export function canPublish(kept: Task, { Publishing: wanted }: Task): boolean {
  const { Ports = [], Via } = kept.Publishing ?? {};
  const keys = new Set(wanted?.Ports.map(portKey));
  return (!Via || Via === wanted?.Via) && Ports.every((port) => keys.has(portKey(port)));
}

/**
 * Whether the service sees its clients' addresses on another node than `target`. It sees them only
 * if they connect to its own node, so a move to `target` changes where they must connect.
 */
export function seesClientsElsewhere(view: View, service: Service, target: Node): boolean {
  const addressesOf = portAddresses(service.Spec);
  return [...view.tasksOfService(service.ID)].some((task) =>
    task.DesiredState === "running" && task.NodeID !== target.ID &&
    task.Publishing?.Ports.some((port) => !addressesOf(port))
  );
}
