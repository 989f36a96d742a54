/**
 * Decides whether a service's ports answer at the public addresses of a node. They do only where the
 * owner has put the app or opened it. Where its tasks happen to run plays no part.
 */
import { inRange } from "../../base/address_range.ts";
import { isIPv4 } from "../../base/addresses.ts";
import { isOnHostNetwork } from "../domains/service_domains.ts";
import { ownLabel } from "../labels/own_labels.ts";
import {
  hasOwnPublicIPv4,
  internetAddressesOf,
  isLanIPv4,
} from "../networks/internet_addresses.ts";
import { type Node, nodeName } from "../nodes/node.ts";
import type { StoredFeature } from "../objects.ts";
import { type Constraint, matches, parseConstraints } from "../services/constraint.ts";
import type { Service } from "../services/service.ts";
import { isOfClone } from "../stacks/clone.ts";
import { clusterOf, type View } from "../view.ts";
import type { ChosenNode } from "./chosen_node.ts";
import { meshOf } from "./node_mesh.ts";

/** Service label: the names of the nodes at which the owner opens its ports, or `all`. */
export const OPEN_LABEL = "fleet.open";

/** `home-ipv6`: open only over IPv6, because the node is in the LAN of the app's machine. */
export type Exposure = "open" | "home-ipv6" | "closed";

export type ExposedService = Pick<Service, "ID" | "Spec">;

/** The feature that stores on which node the owner has put a stack. */
export interface ChoosingFeature extends StoredFeature {
  chosenNode?(view: View, stack: string): ChosenNode | undefined;
}

export const chosenAs = (view: View, node: Node): ChosenNode => (
  { NodeID: node.ID, IsPublic: isHosted(view, node) }
);

export const hasPublicIPv4 = (node: Node): boolean => hasOwnPublicIPv4(internetAddressesOf(node));

/** Whether the node has a public IPv4 address, or is a backend in the private network of such a node. */
function isHosted(view: View, node: Node): boolean {
  if (hasPublicIPv4(node)) return true;
  const own = node.Tunnel?.Addrs[0] ?? node.Description?.Overlay?.Addr ?? "";
  return isLanIPv4(own) && [...view.all("node")].filter(hasPublicIPv4).some(({ Description }) => {
    const { Subnets = [], Routes = [] } = Description?.Overlay ?? {};
    return [...Subnets, ...Routes].some((subnet) => inRange(own, subnet));
  });
}

export const isPublicNode = (node: Node): boolean => internetAddressesOf(node).length > 0;

/** Also answers for a node without a public address, because it can get one at any time. */
export function exposureOn(view: View, service: ExposedService, node: Node): Exposure {
  if (isOfClone(service.Spec.TaskTemplate)) return "closed";
  const { Founder: founder, Web } = clusterOf(view) ?? {};
  // The migration of the store records the founder, after the owner's choices.
  if (!founder) return "open";
  const isProxy = service.ID === Web?.ServiceID;
  if (isProxy || meshOf(node.Spec.Labels) === "all" || isOpenedOn(service, node)) return "open";

  const constraints = parseConstraints(service.Spec.TaskTemplate?.Placement?.Constraints ?? []);
  const chosen = chosenForStack(view, service) ?? founder;
  if (node.ID === chosen.NodeID && meetsAll(constraints, node)) return "open";
  if (isPinnedTo(view, constraints, node)) return "open";
  if (founder.IsPublic && chosen.IsPublic && mayRunInPublic(view, constraints)) return "open";
  return isInLanOf(view, chosen, node) ? "home-ipv6" : "closed";
}

/** The entries of the spec's {@link OPEN_LABEL}. */
export const openedNodes = ({ Labels }: Service["Spec"]): string[] =>
  ownLabel(Labels, OPEN_LABEL)?.split(",").map((name) => name.trim()) ?? [];

/** Whether the service's label names the node. */
export function isOpenedOn({ Spec }: ExposedService, node: Node): boolean {
  const names = openedNodes(Spec);
  return ["all", nodeName(node), node.ID].some((name) => names.includes(name));
}

function chosenForStack(view: View, { Spec }: ExposedService): ChosenNode | undefined {
  const stack = Spec.Labels?.["com.docker.stack.namespace"];
  if (stack === undefined) return undefined;
  const features = view.features as readonly ChoosingFeature[];
  return features.find((feature) => feature.chosenNode)?.chosenNode?.(view, stack);
}

const meetsAll = (constraints: readonly Constraint[], node: Node): boolean =>
  constraints.every((constraint) => matches(constraint, node));

/** Whether the constraints name the node, or ask for a label that only public nodes have. */
function isPinnedTo(view: View, constraints: readonly Constraint[], node: Node): boolean {
  const asksFor = (key: RegExp): boolean =>
    constraints.some((constraint) => constraint.equal && key.test(constraint.key));
  if (!meetsAll(constraints, node)) return false;
  if (asksFor(/^node\.(id|hostname)$/i)) return true;
  return asksFor(/^node\.labels\./i) && isPublicNode(node) &&
    [...view.all("node")].every((other) => isPublicNode(other) || !meetsAll(constraints, other));
}

const mayRunInPublic = (view: View, constraints: readonly Constraint[]): boolean =>
  constraints.length === 0 ||
  [...view.all("node")].some((node) => meetsAll(constraints, node) && isHosted(view, node));

/** Whether the node shares an IPv6 network with the chosen node, or after its removal, with any. */
function isInLanOf(view: View, chosen: ChosenNode, node: Node): boolean {
  if (!isPublicNode(node) || hasPublicIPv4(node)) return false;
  const machine = view.get("node", chosen.NodeID);
  const others = machine ? [machine] : [...view.all("node")].filter(({ ID }) => ID !== node.ID);
  return others.flatMap(ipv6AddressesOf).some((peer) =>
    ipv6AddressesOf(node).some((own) => inRange(peer, `${own}/64`))
  );
}

/** An address in each global IPv6 network that the node is on. */
function ipv6AddressesOf(node: Node): string[] {
  const networks = (node.Description?.Overlay?.Subnets6 ?? []).map((cidr) => cidr.split("/")[0]!);
  return [...internetAddressesOf(node).filter((address) => !isIPv4(address)), ...networks];
}

/** The public addresses of the node at which the service's ports do not answer. */
export function closedAddresses(view: View, service: ExposedService, node: Node): string[] {
  if (!isPublicNode(node)) return [];
  const exposure = exposureOn(view, service, node);
  if (exposure === "open") return [];
  return internetAddressesOf(node).filter((address) => exposure === "closed" || isIPv4(address));
}

/**
 * Whether the service must not run on the node. A node can close only ports whose numbers it knows
 * before they open, and so neither those of the host's network nor those that its engine chooses.
 */
export function wouldOpenPorts(view: View, service: ExposedService, node: Node): boolean {
  if (!isPublicNode(node)) return false;
  return hasUnknownPorts(view, service) && closedAddresses(view, service, node).length > 0;
}

export const hasUnknownPorts = (view: View, { Spec }: ExposedService): boolean =>
  isOnHostNetwork(view, Spec) ||
  (Spec.EndpointSpec?.Ports ?? []).some((port) =>
    port.PublishMode === "host" && !port.PublishedPort
  );

/** How the owner opens a service's ports on a node. A deployment would drop a label given by hand. */
export function openingAdvice({ Spec }: ExposedService, node: Node): string {
  if (isOfClone(Spec.TaskTemplate)) return "forward the port with ssh -L, because this is a clone";
  const before = ownLabel(Spec.Labels, OPEN_LABEL);
  const names = before ? `${before},${nodeName(node)}` : nodeName(node);
  return Spec.Labels?.["com.docker.stack.namespace"] === undefined
    ? `run "fleet service update --label-add ${OPEN_LABEL}=${names} ${Spec.Name}"`
    : `add "${OPEN_LABEL}: ${names}" to the service's deploy.labels`;
}
