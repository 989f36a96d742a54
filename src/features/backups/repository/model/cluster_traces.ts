/**
 * Decides by their snapshots how the clusters in one repository are related, and which of them is
 * the real one. A "family" is a cluster and the clusters restored from its saved states.
 */
import { type Ancestor, Descent } from "@/src/model/cluster/descent.ts";
import { type Infer, list, obj, str } from "@/src/model/json.ts";
import { minuteText, timeMs } from "@/src/model/meta.ts";

/** A cluster as the repository shows it. `LastAt` is the time of its newest snapshot. */
export const ClusterTrace = obj({ ...Descent.entries, LastAt: str });
export type ClusterTrace = Infer<typeof ClusterTrace>;

/** A running cluster saves its state daily, after its check of the repository. */
const SILENT_AFTER_MS = 7 * 24 * 3_600_000;

export const mayStillRun = ({ LastAt }: ClusterTrace, nowMs: number): boolean =>
  nowMs - timeMs(LastAt) < SILENT_AFTER_MS;

/** The id of the family's first cluster. */
export const familyOf = ({ ID, Ancestors }: Descent): string => Ancestors[0]?.ID ?? ID;

/** When the cluster was made from a saved state. Undefined for the first of a family. */
const restoredAt = ({ Ancestors }: Descent): string | undefined => Ancestors.at(-1)?.Until;

const descendsFrom = ({ Ancestors }: Descent, id: string): boolean =>
  Ancestors.some(({ ID }) => ID === id);

/** The cluster that has superseded all others. Undefined if only their owner can tell. */
export function realCluster(clusters: readonly ClusterTrace[]): ClusterTrace | undefined {
  return clusters.find((cluster) =>
    clusters.every((other) => other === cluster || supersedes(cluster, other))
  );
}

function supersedes(cluster: ClusterTrace, other: ClusterTrace): boolean {
  if (familyOf(cluster) !== familyOf(other)) return false;
  return hasEndedBefore(other, cluster) || wasRehearsal(other, cluster);
}

/** A recovery: `cluster` has saved nothing since `successor` began. */
function hasEndedBefore(cluster: ClusterTrace, successor: ClusterTrace): boolean {
  const beginning = restoredAt(successor);
  return beginning !== undefined && timeMs(cluster.LastAt) <= timeMs(beginning);
}

/**
 * A rehearsal: `real` has outlived `cluster` by more than that cluster's whole life. A forgotten
 * spare machine can outlive the real one too, so an heir never wins like this over its ancestor.
 */
function wasRehearsal(cluster: ClusterTrace, real: ClusterTrace): boolean {
  const beginning = restoredAt(cluster);
  if (beginning === undefined || descendsFrom(real, cluster.ID)) return false;
  const lifeMs = Math.max(0, timeMs(cluster.LastAt) - timeMs(beginning));
  return timeMs(real.LastAt) - timeMs(cluster.LastAt) > lifeMs;
}

/**
 * The cluster's "line": for each cluster's id, the time until which its backups are of this
 * cluster's data.
 */
export function lineOf(cluster: Descent, all: readonly ClusterTrace[]): Map<string, number> {
  const ancestors = cluster.Ancestors.flatMap((ancestor) => [
    ...ancestor.IsFromFile ? earlierHeirs(ancestor, all) : [],
    ancestor,
  ]);
  const line = new Map(ancestors.map(({ ID, Until }) => [ID, timeMs(Until)]));
  return line.set(cluster.ID, Infinity);
}

/**
 * A file may be older than the last recovery, or be restored twice. The newest backups are then
 * those of the clusters that had taken the ancestor's place before.
 */
function earlierHeirs({ ID, Until }: Ancestor, all: readonly ClusterTrace[]): Ancestor[] {
  const real = realCluster(
    all.filter((cluster) =>
      cluster.ID === ID ||
      (descendsFrom(cluster, ID) && timeMs(restoredAt(cluster)) < timeMs(Until))
    ),
  );
  if (!real || real.ID === ID) return [];
  const between = real.Ancestors.slice(real.Ancestors.findIndex((other) => other.ID === ID) + 1);
  return [...between, { ID: real.ID, Until }];
}

/** The saved states of clusters, as a node lists them. */
export const StateSnapshot = obj({
  ID: str,
  Time: str,
  /** The cluster that has saved it. */
  Maker: ClusterTrace,
  /** The name of that cluster's leader. */
  Node: str,
  /** The `imageId` of each image that its services need. */
  Images: list(str),
});
export type StateSnapshot = Infer<typeof StateSnapshot>;

/** @param states newest first */
export const newestOfEachCluster = (states: readonly StateSnapshot[]): StateSnapshot[] =>
  [...Map.groupBy(states, ({ Maker }) => Maker.ID).values()].map(([newest]) => newest!);

/** Describes the state's cluster. A restored cluster has its ancestor's names, so times must tell. */
export function makerText({ Node, Maker }: StateSnapshot): string {
  const beginning = restoredAt(Maker);
  const origin = beginning ? `made by fleet restore at ${minuteText(beginning)}` : "never restored";
  return `manager ${Node}, ${origin}, last backup at ${minuteText(Maker.LastAt)}`;
}
