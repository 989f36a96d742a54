/**
 * The two labels that record a kept subnet, which matters because apps often trust those addresses.
 * The subnet "yields", which means that fleet replaces it, if another node uses those addresses
 * itself.
 */
import { cidrText, parseCidr } from "../../base/cidr.ts";
import { MACHINE_LABEL } from "../containers/bind_settings.ts";
import { routeInTheWay } from "./hidden_routes.ts";
import { type Infer, obj, str } from "../json.ts";
import { type Network, type NetworkSpec, subnetOf, withoutLength } from "./network.ts";
import type { Node } from "../nodes/node.ts";
import type { TaskSpec } from "../services/service_spec.ts";
import type { View } from "../view.ts";

/** Network label: the kept gateway with its subnet's prefix length, such as `172.18.0.1/16`. */
const GATEWAY_LABEL = "io.fleet.gateway";

export const KeptSubnet = obj({
  Subnet: str,
  Gateway: str,
  /** The name of the node that has the gateway's address. */
  Node: str,
});
export type KeptSubnet = Infer<typeof KeptSubnet>;

export function keptSubnetOf({ Labels }: NetworkSpec): KeptSubnet | undefined {
  const text = Labels?.[GATEWAY_LABEL];
  const range = text && parseCidr(text);
  if (!range) return undefined;
  const Node = Labels[MACHINE_LABEL] ?? "";
  return { Subnet: cidrText(range), Gateway: withoutLength(text), Node };
}

export function withKeptSubnet(spec: NetworkSpec, kept: KeptSubnet): NetworkSpec {
  const text = `${kept.Gateway}/${kept.Subnet.split("/")[1]}`;
  return { ...spec, Labels: { ...spec.Labels, [GATEWAY_LABEL]: text, [MACHINE_LABEL]: kept.Node } };
}

export function withoutKeptSubnet(spec: NetworkSpec): NetworkSpec {
  const { [GATEWAY_LABEL]: text, [MACHINE_LABEL]: _, ...Labels } = spec.Labels ?? {};
  return text === undefined ? spec : { ...spec, Labels };
}

/** The IPv4 subnet that a person has asked for. */
export const givenSubnet = ({ IPAMOptions }: NetworkSpec): string | undefined =>
  IPAMOptions?.Config?.find(({ Subnet }) => Subnet && !Subnet.includes(":"))?.Subnet;

/** Whether the subnet is a kept one that nobody has asked for, so that fleet may change it. */
export const canYield = (spec: NetworkSpec): boolean =>
  keptSubnetOf(spec) !== undefined && givenSubnet(spec) === undefined;

/**
 * The kept gateway's address if this node gets it, and otherwise undefined. It belongs to the node
 * on which the project ran, and to any node if the cluster has no node of that name.
 */
export function keptGateway(view: View, { Spec }: Network, nodeId: string): string | undefined {
  const kept = keptSubnetOf(Spec);
  if (!kept) return undefined;
  const projectNodes = [...view.nodesNamed(kept.Node)];
  return projectNodes.length === 0 || projectNodes.some(({ ID }) => ID === nodeId)
    ? kept.Gateway
    : undefined;
}

/** Whether the network needs another subnet before it can come to the node. */
export function mustYield(view: View, network: Network, node: Node): boolean {
  const isOnNode = Boolean(network.Gateways?.[node.ID]);
  if (!canYield(network.Spec) || isOnNode) return false;
  // The last report of the project's node can still list Compose's network, which is no conflict.
  if (!network.Gateways && keptGateway(view, network, node.ID)) return false;
  return routeInTheWay(subnetOf(network), node.Description?.Overlay ?? {}) !== undefined;
}

/** The networks of these tasks whose subnets fleet may change. */
export function yieldingNetworks(view: View, specs: readonly TaskSpec[]): Network[] {
  const ids = new Set(specs.flatMap(({ Networks = [] }) => Networks.map(({ Target }) => Target)));
  return [...ids].flatMap((id) => view.get("network", id ?? "") ?? [])
    .filter(({ Spec }) => canYield(Spec));
}

/** The warning for a network that loses its kept subnet. */
export const lossSentence = (spec: NetworkSpec, why: string): string =>
  `network ${spec.Name} cannot keep the subnet ${keptSubnetOf(spec)?.Subnet}, because ${why}: ` +
  `if an app trusts that subnet, give it the new one, which "fleet network inspect ${spec.Name}" shows`;
