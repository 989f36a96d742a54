/**
 * Decides which data is restored together. A database can be spread over several volumes, so they
 * must come back in one job, on one node.
 */
import { shareSlot } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { overlaps } from "@/src/model/data/data_names.ts";
import type { Source } from "./restore_sources.ts";

/** Sources that one job restores. Never empty. */
export type Group = readonly Source[];

export const slotsOfGroup = (group: Group): string[] =>
  [...new Set(group.flatMap(({ dataset }) => dataset.slots))].sort();

/** Sorts the sources into jobs, in the order in which the jobs must start. */
export function groupSources(sources: readonly Source[]): Group[] {
  let groups: Group[] = [];
  for (const source of sources) groups = withSource(groups, source);
  return groups.sort((a, b) => sortKey(a).localeCompare(sortKey(b), "en", { numeric: true }));
}

/**
 * Adds a source, and merges the groups that it connects. No group has a name twice, because a node
 * has only one volume of each name.
 */
function withSource(groups: readonly Group[], source: Source): Group[] {
  const merged = [source];
  const separate: Group[] = [];
  for (const group of groups) {
    const isConnected = group.some((member) => belongTogether(member, source));
    if (isConnected && !shareName(group, merged)) merged.push(...group);
    else separate.push(group);
  }
  merged.sort((a, b) => a.dataset.name < b.dataset.name ? -1 : 1);
  return [...separate, merged];
}

const shareName = (a: Group, b: Group): boolean =>
  a.some((source) => b.some((other) => source.dataset.name === other.dataset.name));

/**
 * Whether two sources are of one task or of one snapshot. A task's volumes can have a snapshot
 * each, and the task must not start until all of them are restored. A stack's snapshot has all data
 * of a node, so there only the names in `With` belong together.
 */
function belongTogether(a: Source, b: Source): boolean {
  if (shareSlot(a.dataset.slots, b.dataset.slots)) return true;
  if (a.snapshot.ID !== b.snapshot.ID) return false;
  // A second job would restore the inner folder again, and leave its old files in the outer one.
  if (overlaps(a.dataset.name, b.dataset.name)) return true;
  // `With` names the snapshot's other volumes that the same tasks use.
  return !a.snapshot.Stack || (a.snapshot.With?.includes(b.dataset.name) ?? false);
}

/**
 * Orders the groups by name, and then by slots. Within a name, data that replicas share now is
 * replaced last, after the other replicas have got their own data elsewhere.
 */
function sortKey(group: Group): string {
  // `isSplit` marks the replicas that share data now. Those with a `place` stay on its node.
  const isLast = group.some(({ dataset }) => dataset.isSplit && dataset.place !== undefined);
  // As text, `false` sorts before `true`.
  return `${group[0]!.dataset.name} ${isLast} ${slotsOfGroup(group)}`;
}
