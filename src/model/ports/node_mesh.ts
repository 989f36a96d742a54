/**
 * In the routing mesh, every node accepts connections to every published port, also for tasks on
 * other nodes. A node label turns that off, for example on a node with a public address.
 */
import { shellWord } from "../../base/shell_words.ts";
import type { Node } from "../nodes/node.ts";
import { ownLabel } from "../labels/own_labels.ts";

/**
 * Node label. With `local`, the node's ports lead only to its own tasks. `all` works like no label,
 * and says that the owner wants the ports at the node's public address.
 */
export const MESH_LABEL = "fleet.mesh";
/** The kernel's level that knows the label. */
export const MESH_LEVEL = 5;
const MESH_VALUES = ["local", "all"] as const;
export type NodeMesh = typeof MESH_VALUES[number];

/** The value of {@link MESH_LABEL}. Undefined if the label is absent or invalid. */
export function meshOf(labels: Node["Spec"]["Labels"]): NodeMesh | undefined {
  const value = ownLabel(labels, MESH_LABEL);
  return MESH_VALUES.find((known) => known === value);
}

export const hasLocalMesh = (node: Pick<Node, "Spec"> | undefined): boolean =>
  meshOf(node?.Spec.Labels) === "local";

export const meshCommand = (node: string, mesh: NodeMesh): string =>
  `fleet node update --label-add ${MESH_LABEL}=${mesh} ${shellWord(node)}`;

/**
 * A join can make a node with a public address accept connections for tasks on other nodes, and so
 * open private ports to the internet. The user chooses to `close` or to `keep` these ports.
 */
export const PUBLIC_PORTS = ["close", "keep"] as const;
export type PublicPorts = typeof PUBLIC_PORTS[number];

/** What a join would open to the internet. */
export interface JoinPreview {
  /** One sentence for each public node that would offer such ports. */
  readonly Offers: readonly string[];
  /** Why the join cannot close the ports; absent if it can. */
  readonly Refusal?: string | undefined;
}
