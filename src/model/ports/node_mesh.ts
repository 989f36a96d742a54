/**
 * In the routing mesh, every node accepts connections to every published port, also for tasks on
 * other nodes. A node label turns that off.
 */
import type { Node } from "../nodes/node.ts";
import { ownLabel } from "../labels/own_labels.ts";

/**
 * Node label. With `local`, the node's ports lead only to its own tasks. With `all`, the ports of all
 * services answer at the node's public addresses; see `exposure.ts`.
 */
export const MESH_LABEL = "fleet.mesh";
const MESH_VALUES = ["local", "all"] as const;
type NodeMesh = typeof MESH_VALUES[number];

/** The value of {@link MESH_LABEL}. Undefined if the label is absent or invalid. */
export function meshOf(labels: Node["Spec"]["Labels"]): NodeMesh | undefined {
  const value = ownLabel(labels, MESH_LABEL);
  return MESH_VALUES.find((known) => known === value);
}

export const hasLocalMesh = (node: Pick<Node, "Spec"> | undefined): boolean =>
  meshOf(node?.Spec.Labels) === "local";

/** A join of a public node can `close` its ports as `local` does, or `keep` them as `all` does. */
export const PUBLIC_PORTS = ["close", "keep"] as const;
export type PublicPorts = typeof PUBLIC_PORTS[number];

/** What a join would open to the internet. */
export interface JoinPreview {
  /** One sentence with the ports that would answer at the new node's public address, if any. */
  readonly Offers: readonly string[];
}
