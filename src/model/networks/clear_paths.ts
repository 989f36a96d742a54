/**
 * Decides which traffic between nodes must be encrypted. The dispatcher cuts each such path that is
 * not, and the feature `encryption` turns WireGuard on for it.
 */
import { inRange } from "../../base/address_range.ts";
import type { Node } from "../nodes/node.ts";
import { hasPort } from "../ports/port_ranges.ts";
import { servicesOnNetwork } from "../relations.ts";
import type { Service } from "../services/service.ts";
import { storedFormat } from "../upgrade/format.ts";
import { clusterOf, type View } from "../view.ts";
import { addressBetween, dataPathOf } from "./data_path.ts";
import { isPublicAddress } from "./internet_addresses.ts";
import { isEncrypted, isOverlay, type Network } from "./network.ts";
import { TUNNEL_DEFAULTS } from "./tunnel.ts";
import { tunnelAddressOf } from "./tunnel_plan.ts";

/** The migration to this format gives every node `MayUseClear`. */
export const ENCRYPTING_FORMAT = 8;
const HTTPS_PORT = 443;
const STACK_LABEL = "com.docker.stack.namespace";

/** Whether the node's traffic stays in clear for now, so that an upgrade cuts off no app. */
export const mayUseClear = (view: View, node: Node): boolean =>
  node.MayUseClear === true || storedFormat(view) < ENCRYPTING_FORMAT;

export const shareTunnel = (a: Node, b: Node): boolean =>
  tunnelAddressOf(a) !== undefined && tunnelAddressOf(b) !== undefined;

/** The addresses to which two nodes send each other's frames. */
function addressesBetween(a: Node, b: Node): string[] {
  const pathOfA = dataPathOf(a);
  const pathOfB = dataPathOf(b);
  if (!pathOfA || !pathOfB) return [];
  return [addressBetween(pathOfA, pathOfB), addressBetween(pathOfB, pathOfA)]
    .filter((address) => address !== undefined);
}

/**
 * Whether frames between the nodes would cross a public network in clear. That includes frames from
 * outside the tunnel to an address in it, which leave by the default route.
 */
export function isPublicPath(view: View, a: Node, b: Node): boolean {
  if (shareTunnel(a, b)) return false;
  const { Tunnel, TunnelOff } = clusterOf(view) ?? {};
  const { Subnet } = Tunnel ?? TunnelOff ?? TUNNEL_DEFAULTS;
  return addressesBetween(a, b).some((one) => isPublicAddress(one) || inRange(one, Subnet));
}

export function takesHttps({ Endpoint }: Service): boolean {
  const ports = Endpoint?.Ports ?? [];
  return hasPort(ports, "tcp", HTTPS_PORT) ||
    ports.some(({ Protocol, TargetPort }) => TargetPort === HTTPS_PORT && Protocol !== "udp");
}

/** The container outside fleet that has the node's port 80 or 443, as in `container traefik`. */
export function webContainerOf(node: Node | undefined): string | undefined {
  const user = node?.Description?.WebPortUser;
  return user?.startsWith("container ") ? user : undefined;
}

/**
 * Names the owner's own proxy on an unencrypted network, as in `service traefik`. It takes requests
 * over HTTPS, and would pass them on in clear.
 */
export function ownProxyOn(view: View, network: Network): string | undefined {
  const { ID, Spec, Gateways = {} } = network;
  if (!isOverlay(network) || isEncrypted(network) || Spec.Ingress) return undefined;
  const services = [...servicesOnNetwork(view, ID)];
  const proxy = services.find(takesHttps);
  if (proxy && services.length > 1) return `service ${proxy.Spec.Name}`;
  // Nodes do not report the networks of such a container, but it belongs to no stack.
  if (!Spec.Attachable || Spec.Labels?.[STACK_LABEL] !== undefined) return undefined;
  return Object.keys(Gateways).map((id) => webContainerOf(view.get("node", id))).find(Boolean);
}

/** Whether no frame of an unencrypted network may pass between the two nodes. */
export function isCut(view: View, a: Node, b: Node, hasOwnProxy: boolean): boolean {
  if (shareTunnel(a, b) || mayUseClear(view, a) || mayUseClear(view, b)) return false;
  const isKept = a.KeepsPrivatePaths && b.KeepsPrivatePaths;
  return (hasOwnProxy && !isKept) || isPublicPath(view, a, b);
}
