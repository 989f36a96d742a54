/** Decides which standby copies the leader makes, and when. */
import { timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import {
  type CopiedSet,
  copiedSets,
  copiesOn,
  momentOf,
} from "@/src/core/data/failover/copied_sets.ts";
import { lacksLastCopy } from "@/src/core/data/failover/last_copies.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { mayBeReplaced } from "@/src/core/data/jobs/reservation.ts";
import { projectData, projectOfData } from "@/src/core/data/location/project_data.ts";
import { type CopyPace, paceOfSet } from "@/src/core/data/standby/copy_pace.ts";
import { canCopy, targetsOf } from "./copy_targets.ts";

/** A copy to make now, of all these volumes and folders at one moment. */
export interface DueCopy {
  readonly names: readonly string[];
  readonly from: string;
  readonly to: string;
  /** The time between two copies, which their costs can have stretched. */
  readonly everyMs: number;
  /**
   * - `regular`: the interval has passed.
   * - `last`: the data has stopped on purpose, and its machine may be switched off at any moment.
   */
  readonly kind: "regular" | "last";
}

/** The next copy of a set to one node. A copy that must not wait has 0 as both times. */
export interface NextCopy {
  readonly copy: DueCopy;
  /** When it must start, to arrive when it is due. */
  readonly startMs: number;
  /** When the node's present copy gets older than `fleet status` has promised. */
  readonly lateMs: number;
  /** Set for idle data. Until this time, the copy is made only if the data has changed. */
  readonly idleUntilMs?: number;
}

/** Returns the copies that must be made now. */
export const dueCopies = (view: View, nowMs: number): DueCopy[] =>
  nextCopies(view, nowMs).filter(({ startMs }) => startMs <= nowMs).map(({ copy }) => copy);

/** The next copies of all data that can be read now. */
export function nextCopies(view: View, nowMs: number): NextCopy[] {
  const sets = copiedSets(view);
  const copies: KnownCopies = { load: copiesPerNode(view), sources: sourcesOfCopies(view, sets) };
  const planned: NextCopy[] = [];
  for (const set of sets.filter((set) => isReadable(view, set))) {
    for (const to of chooseNodes(view, set, copies)) {
      // Undefined unless the node has copies of the whole set, all of one moment.
      const copiedAt = momentOf(copiesOn(view, set, to));
      noteCopy(copies, set, to, { isNew: copiedAt === undefined });
      const pace = paceOfSet(view, set, to);
      const copy = { names: set.names, from: set.from, to, everyMs: pace.everyMs };
      if (lacksLastCopy(view, set, to)) {
        planned.push({ copy: { ...copy, kind: "last" }, ...AT_ONCE });
      }
      // A copy's time can be in the future after a restart of all managers with another clock.
      const hasKnownAge = copiedAt !== undefined && timeMs(copiedAt) <= nowMs;
      const times = hasKnownAge ? timesAfter(timeMs(copiedAt), pace) : AT_ONCE;
      planned.push({ copy: { ...copy, kind: "regular" }, ...times });
    }
  }
  return planned;
}

type Times = Pick<NextCopy, "startMs" | "lateMs" | "idleUntilMs">;

const AT_ONCE: Times = { startMs: 0, lateMs: 0 };

const timesAfter = (copiedMs: number, { startAgeMs, limitMs, idleAgeMs }: CopyPace): Times => ({
  startMs: copiedMs + startAgeMs,
  lateMs: copiedMs + limitMs,
  ...(idleAgeMs !== undefined && { idleUntilMs: copiedMs + idleAgeMs }),
});

/** The copies that exist, and those that were chosen for earlier sets. */
interface KnownCopies {
  /** The number of copies on each node. */
  readonly load: Map<string, number>;
  /** The node from which each copy comes, by {@link keyOf}. */
  readonly sources: Map<string, string>;
}

/** The ids of the nodes that should have a copy of the set. */
function chooseNodes(view: View, set: CopiedSet, { load, sources }: KnownCopies): string[] {
  const { names, from, plan } = set;
  // All data of the stack whose services use this set.
  const project = projectData(view, projectOfData(view, names[0]!, from));
  const hasProjectCopy = (to: string) => project.some(({ name }) => sources.has(keyOf(to, name)));
  // Replicas on two nodes can have different data under one name. Their copies must not collide.
  const hasNoCopyOfOtherSource = (to: string) =>
    names.every((name) => (sources.get(keyOf(to, name)) ?? from) === from);
  const targets = targetsOf(view, set, load, hasProjectCopy).filter(hasNoCopyOfOtherSource);
  // The plan's count includes the original data.
  return targets.slice(0, plan.Count - 1);
}

/** Adds a chosen copy to the known ones, so that the choice for later sets considers it. */
function noteCopy(
  { load, sources }: KnownCopies,
  { names, from }: CopiedSet,
  to: string,
  { isNew }: { readonly isNew: boolean },
): void {
  for (const name of names) sources.set(keyOf(to, name), from);
  if (isNew) load.set(to, (load.get(to) ?? 0) + names.length);
}

function copiesPerNode(view: View): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { Copies = [] } of view.all("volume")) {
    for (const { NodeID } of Copies) counts.set(NodeID, (counts.get(NodeID) ?? 0) + 1);
  }
  return counts;
}

const keyOf = (nodeId: string, name: string): string => `${nodeId} ${name}`;

/**
 * The source node of each copy, by {@link keyOf}. A node can hold only one copy under each name.
 */
function sourcesOfCopies(view: View, sets: readonly CopiedSet[]): Map<string, string> {
  const sources = new Map<string, string>();
  for (const { names, from } of sets) {
    for (const name of names) {
      for (const { NodeID, From } of view.get("volume", name)!.Copies ?? []) {
        if (From === from) sources.set(keyOf(NodeID, name), from);
      }
    }
  }
  return sources;
}

/**
 * Whether the source can send the whole set: no job may replace it, and none of it is missing. A
 * backup only reads the data, and takes turns with a copy to freeze the containers.
 */
function isReadable(view: View, { names, from }: CopiedSet): boolean {
  const source = view.get("node", from);
  return source !== undefined && canCopy(source) && names.every((name) => {
    const volume = view.get("volume", name)!;
    // `GoneAt` marks missing data, and `Adopting` a failover that has yet to put the data in place.
    const { GoneAt, Adopting } = placeOn(volume, from)!;
    return !mayBeReplaced(volume) && !GoneAt && !Adopting;
  });
}
