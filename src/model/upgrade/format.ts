/** The one number that says in which format the store is. `src/FORMATS.md` describes each. */
import { FleetError } from "../../base/errors.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { Node } from "../nodes/node.ts";
import { clusterOf, type View } from "../view.ts";
import { formatIn, type Levels, levelsFor } from "./levels.ts";

/** The format that this version of fleet writes. */
export const FORMAT = 8;

/** {@link FORMAT} as a node tells it, and as the cluster's record has it. */
export const OWN_LEVELS: Levels = levelsFor(FORMAT);

/** The format that a manager must know to keep a copy of the store. It rises before a migration. */
export const neededFormat = (cluster: Cluster | undefined): number => formatIn(cluster?.Levels);

/** The format that all stored objects have reached. It rises after a migration. */
export function storedFormat(view: View): number {
  const cluster = clusterOf(view);
  return cluster?.MigratingFrom ?? neededFormat(cluster);
}

/** The format of the node's version, as it has reported it last. */
export const formatOf = (node: Node): number => formatIn(node.Description?.Levels);

/** Whether the node has reported a version that cannot keep a copy of the store any more. */
export const isShutOut = (view: View, node: Node): boolean =>
  node.Description !== undefined && formatOf(node) < neededFormat(clusterOf(view));

/** @throws FleetError corrupt if the cluster has data that this version would drop or misread */
export function checkReadable(cluster: Cluster | undefined): void {
  const format = neededFormat(cluster);
  if (format <= FORMAT) return;
  throw new FleetError(
    "corrupt",
    `the cluster's data has format ${format}, and this fleet knows formats up to ${FORMAT}: run fleet upgrade on this machine`,
  );
}
