/** Lists the ports that are open and closed at a node's public address, for messages. */
import { DASHBOARD_APP, managerHost } from "../cluster/dashboard.ts";
import { type Node, nodeName } from "../nodes/node.ts";
import type { Service } from "../services/service.ts";
import type { PortConfig } from "../services/service_spec.ts";
import type { View } from "../view.ts";
import { closedAddresses, isPublicNode, openingAdvice } from "./exposure.ts";
import { hasLocalMesh } from "./node_mesh.ts";
import { portAddresses } from "./port_addresses.ts";
import { spanText } from "./port_ranges.ts";
import { isLocalPort } from "./port_source.ts";
import { servedPorts } from "./served_ports.ts";
import { isPrivateAddress } from "../nodes/machine_address.ts";

const MAX_NAMED_PORTS = 100;

/** Each is a text such as `8080/tcp (shop_web), 53/udp (dns)`, and empty without such ports. */
export interface PublicPortList {
  readonly open: string;
  readonly closed: string;
}

export function publicPortList(view: View, node: Node): PublicPortList {
  const ports = [...view.all("service")].flatMap((service) => {
    const isClosed = closedAddresses(view, service, node).length > 0;
    return portsOn(view, service, node).map((port) => ({ service, port, isClosed }));
  });
  return {
    open: portsText(ports.filter(({ isClosed }) => !isClosed)),
    closed: portsText(ports.filter(({ isClosed }) => isClosed)),
  };
}

export function portsText(
  ports: readonly { readonly service: Service; readonly port: PortConfig }[],
): string {
  const named = ports.toSorted((a, b) => (a.port.PublishedPort ?? 0) - (b.port.PublishedPort ?? 0))
    .slice(0, MAX_NAMED_PORTS)
    .map(({ service, port }) => `${portText(port)} (${service.Spec.Name})`);
  const more = ports.length - named.length;
  return named.join(", ") + (more > 0 ? ` and ${more} more` : "");
}

const portText = ({ PublishedPort = 0, Count, Protocol }: PortConfig): string =>
  `${spanText(PublishedPort, Count)}/${Protocol || "tcp"}`;

/** The service's ports that the node has at all its addresses. */
function portsOn(view: View, service: Service, node: Node): PortConfig[] {
  const addressesOf = portAddresses(service.Spec);
  const ports = servedPorts(service).filter((port) => port.PublishedPort && !addressesOf(port));
  if (ports.length === 0 || nodesRunning(view, service).includes(node)) return ports;
  return hasLocalMesh(node) ? [] : ports.filter((port) => !isLocalPort(service.Spec, port));
}

/** The nodes on which the service should run now. */
export function nodesRunning(view: View, { ID }: Pick<Service, "ID">): Node[] {
  const tasks = [...view.tasksOfService(ID)].filter((task) => task.DesiredState === "running");
  const ids = new Set(tasks.flatMap(({ NodeID }) => NodeID ?? []));
  return [...ids].sort().flatMap((id) => view.get("node", id) ?? []);
}

/** A public node that keeps a service's ports from the internet. */
export interface ClosedPlace {
  readonly NodeID: string;
  /** The addresses at which the ports answer no other machine. */
  readonly Addresses: readonly string[];
  /** Says that, and how to open them. */
  readonly Note: string;
}

/** Undefined unless the node would answer for the service at a public address, were it open. */
export function closedPlace(view: View, service: Service, node: Node): ClosedPlace | undefined {
  const Addresses = closedAddresses(view, service, node).filter((one) => !isPrivateAddress(one));
  if (Addresses.length === 0 || portsOn(view, service, node).length === 0) return undefined;
  const place = `${Addresses[0]}, the public address of ${nodeName(node)}`;
  const Note = `closed at ${place}; to open it there, ${openingAdvice(service, node)}`;
  return { NodeID: node.ID, Addresses, Note };
}

/** The notes for the services that run on a public node, and are closed there. */
export function closedNotes(view: View, services: readonly Service[]): string[] {
  return services.flatMap((service) => {
    const places = nodesRunning(view, service).map((node) => closedPlace(view, service, node));
    const place = places.find((one) => one !== undefined);
    return place ? [`${service.Spec.Name} is ${place.Note}`] : [];
  });
}

/** The manager's own address, if it is a public one at which the dashboard does not answer. */
export function closedDashboardHost(view: View, node: Node): string | undefined {
  const host = managerHost(node);
  const isClosed = !isPrivateAddress(host) &&
    closedAddresses(view, DASHBOARD_APP, node).includes(host);
  return isClosed ? host : undefined;
}

/** A {@link ClosedPlace} with its service, for the links of the dashboard. */
export interface ClosedPorts extends Omit<ClosedPlace, "Note"> {
  readonly ServiceID: string;
}

export function closedPortsOf(view: View, services: readonly Service[]): ClosedPorts[] {
  return [...view.all("node")].filter(isPublicNode).flatMap((node) =>
    services.flatMap((service) => {
      const Addresses = closedPlace(view, service, node)?.Addresses;
      return Addresses ? [{ ServiceID: service.ID, NodeID: node.ID, Addresses }] : [];
    })
  );
}
