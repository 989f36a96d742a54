/**
 * Shared networks, which `fleet network share` makes with the name and subnet of a local network.
 * The "first node" is the node whose subnet a shared network has.
 */
import { shellWord } from "../../base/shell_words.ts";
import type { Node } from "../nodes/node.ts";
import type { View } from "../view.ts";
import { routeInTheWay } from "./hidden_routes.ts";
import { type Network, type NetworkSpec, subnetOf } from "./network.ts";
import { standInName } from "./node_networks.ts";

/** Network label: the name of the first node. It is a part of the spec, so that backups have it. */
export const SHARED_FROM_LABEL = "io.fleet.shared-from";

export const shareCommand = (name = ""): string => `fleet network share ${shellWord(name)}`;

/** A stack's network never counts, because deployers choose its labels. */
export function isSharedNetwork({ Labels = {} }: NetworkSpec): boolean {
  return SHARED_FROM_LABEL in Labels && !("com.docker.stack.namespace" in Labels);
}

/** What keeps a shared network off a node. */
export type SharingObstacle =
  | { readonly kind: "local-network" }
  | { readonly kind: "subnet"; readonly hides: string };

export function sharingObstacle(network: Network, node: Node): SharingObstacle | undefined {
  const own = node.Description?.Overlay ?? {};
  const isAwaited = network.Sharing?.Local.some(({ NodeID }) => NodeID === node.ID);
  if (isAwaited || own.EngineNetworks?.includes(network.Spec.Name ?? "")) {
    return { kind: "local-network" };
  }
  if (network.Gateways?.[node.ID]) return undefined;
  const hides = routeInTheWay(subnetOf(network), own);
  return hides === undefined ? undefined : { kind: "subnet", hides };
}

/** The first node keeps the network without any task, because its owner's containers need it. */
export function firstNodeOf(view: View, network: Network): Node | undefined {
  if (!isSharedNetwork(network.Spec)) return undefined;
  const [node] = view.nodesNamed(network.Spec.Labels![SHARED_FROM_LABEL]!);
  return node && !sharingObstacle(network, node) ? node : undefined;
}

/**
 * Whether tasks must wait for the removal of a local network. Without this wait, they would leave
 * their node. A node that is down holds up no task.
 */
export function isBeingShared(view: View, { Sharing }: Network): boolean {
  return (Sharing?.Local ?? []).some(({ NodeID }) => {
    const node = view.get("node", NodeID);
    return node !== undefined && node.Status.State !== "down";
  });
}

/**
 * The network that a backup or a checkpoint means by `name`. It may name the stand-in of a local
 * network that has been shared since.
 */
export function savedNetwork(view: View, name: string): Network | undefined {
  return view.byName("network", name) ?? [...view.all("network")]
    .find(({ Spec }) => isSharedNetwork(Spec) && name.endsWith(standInName("", Spec.Name ?? "")));
}
