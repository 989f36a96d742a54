/**
 * Lists each public node's "offer": the ports that the mesh opens to the internet there, even for
 * tasks in a home network. The node label `fleet.mesh` closes the ports or confirms them.
 */
import { inRange } from "../../base/address_range.ts";
import { isIPv4 } from "../../base/addresses.ts";
import { compareText } from "../../base/compare_text.ts";
import { matches, parseConstraints } from "../services/constraint.ts";
import { internetAddressesOf } from "../networks/internet_addresses.ts";
import { type Node, nodeName } from "../nodes/node.ts";
import { hasLocalMesh, meshOf } from "./node_mesh.ts";
import { portAddresses } from "./port_addresses.ts";
import { spanText } from "./port_ranges.ts";
import { isLocalPort } from "./port_source.ts";
import { servedPorts } from "./served_ports.ts";
import { modeOf, replicasOf, type Service } from "../services/service.ts";
import { compareStates } from "../tasks/task_state.ts";
import type { View } from "../view.ts";

/** The most nodes that get an offer, because each costs a pass over all services. */
const MAX_NODES = 32;
/** The ports that one public node opens to the internet for tasks on other nodes. */
export interface Offer {
  readonly node: Node;
  /** Texts such as `8080/tcp (shop_web)`, sorted by port number. Can be empty. */
  readonly ports: readonly string[];
  /** Whether a port leads to a node without a public address. */
  readonly leadsInside: boolean;
}

/** A service with ports that every node accepts. */
interface MeshedService {
  readonly ports: readonly MeshedPort[];
  /** The nodes that run its tasks, or may run them. */
  readonly hosts: readonly Node[];
}

interface MeshedPort {
  readonly number: number;
  /** Such as `8080/tcp (shop_web)`. */
  readonly text: string;
  /** The addresses at which the port answers; undefined for all. */
  readonly addresses: readonly string[] | undefined;
  /** Whether one of the service's hosts has no public address. */
  readonly leadsInside: boolean;
}

/**
 * One offer for each public node whose label does not close the ports.
 * @param joining a node that is not in `view` yet. Its offer comes first.
 */
export function publicOffers(view: View, services: Iterable<Service>, joining?: Node): Offer[] {
  // `MayReturn` is false for a node that has left the cluster.
  const members = [...view.all("node")].filter(({ MayReturn }) => MayReturn !== false);
  const offering = offeringNodes(members, joining);
  if (offering.length === 0) return [];
  const meshed = [...services].flatMap((service) =>
    meshedService(view, service, members, joining) ?? []
  );
  return offering.map((node) => offerOf(node, meshed));
}

/** The public nodes that expose another node: the joining one, then those without the label. */
function offeringNodes(members: Node[], joining: Node | undefined): Node[] {
  const nodes = joining ? [joining, ...members] : members;
  function rank(node: Node): number {
    if (node === joining) return 0;
    return meshOf(node.Spec.Labels) ? 2 : 1;
  }
  return nodes
    .filter((node) => internetAddressesOf(node).length > 0 && !hasLocalMesh(node))
    .sort((a, b) => rank(a) - rank(b) || compareText(nodeName(a), nodeName(b)))
    .slice(0, MAX_NODES)
    .filter((node) => nodes.some((other) => exposes(node, other)));
}

/**
 * Whether `node` is a new way from the internet to `other`. It is not if all its internet addresses
 * are in an IPv6 LAN that `other` is on too.
 */
export function exposes(node: Node, other: Node): boolean {
  const isNeighbour = (address: string): boolean =>
    !isIPv4(address) && internetAddressesOf(other).some((peer) => inRange(peer, `${address}/64`));
  return node.ID !== other.ID && !internetAddressesOf(node).every(isNeighbour);
}

/** Undefined if the service's ports answer only on the nodes of its tasks. */
function meshedService(
  view: View,
  service: Service,
  members: Node[],
  joining: Node | undefined,
): MeshedService | undefined {
  const meshPorts = servedPorts(service).filter((port) => !isLocalPort(service.Spec, port));
  if (meshPorts.length === 0) return undefined;
  const hosts = hostsOf(view, service, members, joining);
  const leadsInside = hosts.some((host) => internetAddressesOf(host).length === 0);
  const addressesOf = portAddresses(service.Spec);
  const ports = meshPorts.map((port) => {
    const number = port.PublishedPort ?? 0;
    const text = `${spanText(number, port.Count)}/${port.Protocol || "tcp"} (${service.Spec.Name})`;
    return { number, text, addresses: addressesOf(port), leadsInside };
  });
  return { ports, hosts };
}

/** The nodes of a service's tasks. While some task has no node, all nodes that it may get. */
function hostsOf(view: View, { ID, Spec }: Service, nodes: Node[], joining?: Node): Node[] {
  const constraints = parseConstraints(Spec.TaskTemplate?.Placement?.Constraints ?? []);
  const suits = (node: Node): boolean =>
    node.Spec.Availability !== "drain" &&
    constraints.every((constraint) => matches(constraint, node));
  const wanted = modeOf(Spec) === "replicated" ? replicasOf(Spec) : Infinity;
  if (wanted === 0) return [];
  const placed = [...view.tasksOfService(ID)]
    .filter(({ DesiredState }) => compareStates(DesiredState, "shutdown") < 0)
    .flatMap(({ NodeID = "" }) => view.get("node", NodeID) ?? []).filter(suits);
  if (placed.length >= wanted) return placed;
  const candidates = nodes.filter(suits);
  return joining ? [...candidates, joining] : candidates;
}

function offerOf(node: Node, services: readonly MeshedService[]): Offer {
  const publicAddresses = internetAddressesOf(node);
  const answersInPublic = ({ addresses }: MeshedPort): boolean =>
    addresses === undefined || addresses.some((address) => publicAddresses.includes(address));
  const offered = services
    .filter(({ hosts }) => hosts.some((host) => exposes(node, host)))
    .flatMap(({ ports }) => ports)
    .filter(answersInPublic)
    .sort((a, b) => a.number - b.number);
  return {
    node,
    ports: offered.map(({ text }) => text),
    leadsInside: offered.some(({ leadsInside }) => leadsInside),
  };
}
