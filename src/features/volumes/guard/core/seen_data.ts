/**
 * What a node remembers of a volume or folder, and how an inspection of the disk updates that
 * entry. The leader has a record of the same data (`ToldPlace`), which serves if the node has no
 * entry.
 */
import { generationOf, type ToldPlace } from "@/src/model/data/data_records.ts";
import { isInside } from "@/src/model/data/task_data.ts";
import type { DataTraits, NodeData } from "@/src/model/data/volume.ts";

/** What the node itself has last seen of some data. The leader learns it later. */
export interface Seen {
  /** The time at which the data was given to its tasks. A move or a restore begins a new one. */
  readonly generation: string;
  /** The creation time of the data's folder. It changes if the folder is made anew. */
  readonly birth?: string | undefined;
  /** Whether the data had files. Stays set for a database, which never empties its own folder. */
  readonly isFilled: boolean;
  /** The real path, the mounts, and whether there is a database. Absent until an inspection. */
  readonly traits?: DataTraits | undefined;
  /**
   * Set once an inspection has found the data missing. Whatever appears there later was made anew,
   * which nothing else shows for a file, or for a folder without a birth time.
   */
  readonly hasVanished?: true;
}

/** The result of inspecting some data once. */
export interface Inspection {
  /** Undefined if the data does not exist. */
  readonly found: NodeData | undefined;
  /** Whether a task ran on the data during the inspection. */
  readonly isUsed: boolean;
  /** Whether a task's spec says that a database keeps its files here. */
  readonly isDatabase: boolean;
  /** Mount points inside the data that were deleted at the unmount, as those of USB disks are. */
  readonly removed: readonly string[];
  /** Whether the disk with the data answers with errors, or takes no writes any more. */
  readonly hasDiskFailed?: boolean;
  /** For data that does not exist: the mounts that hold its path now. */
  readonly vacancy?: DataTraits | undefined;
}

/** The node's entry, unless a move or a restore has brought other data here since. */
export const seenOf = ({ Users }: ToldPlace, seen: Seen | undefined): Seen | undefined =>
  seen?.generation === generationOf(Users) ? seen : undefined;

/** The node's own entry, or else what the leader knows. */
export function lastKnown(leaderRecord: ToldPlace, seen: Seen | undefined): Seen {
  const { Users, Birth: birth, Filled: isFilled = false, Traits: traits } = leaderRecord;
  return seenOf(leaderRecord, seen) ?? { generation: generationOf(Users), birth, isFilled, traits };
}

/**
 * Whether the data has ever existed, so that an inspection could find a flaw. That is so if the
 * node or the leader knows its birth, or has seen files in it.
 */
export function isKnown(leaderRecord: ToldPlace, last: Seen): boolean {
  const hasBirth = !!(last.birth ?? leaderRecord.Birth);
  const hasHadFiles = !!leaderRecord.Filled || last.isFilled;
  return hasBirth || hasHadFiles;
}

/** The node's entry after an inspection that found the data in order. `found` must have traits. */
export function seenAfter(last: Seen, found: NodeData, inspection: Inspection): Seen {
  const { IsDatabase: _, ...traits } = found.traits!;
  const content = contentNow(last, found, inspection);
  const IsDatabase = content === "database";
  const Mounts = mountsWithData(last, traits, inspection);
  return {
    generation: last.generation,
    birth: found.birth,
    isFilled: !found.isEmpty || (last.isFilled && IsDatabase),
    traits: { ...traits, Mounts, ...(content !== "unknown" && { IsDatabase }) },
  };
}

/**
 * The mounts to remember. A disk that is mounted inside the folder while the tasks run, such as one
 * for a backup, holds none of their data. It is left out, so that no task waits for it later.
 */
function mountsWithData(last: Seen, now: DataTraits, { isUsed }: Inspection): string[] {
  const mountsBefore = last.traits?.Mounts;
  if (!isUsed || !mountsBefore) return [...now.Mounts];
  return now.Mounts.filter((point) => mountsBefore.includes(point) || !isInside(point, now.Path));
}

/** What kind of files the data has. It is `unknown` if nothing has searched for a database. */
type Content = "database" | "other files" | "unknown";

function contentOf(traits: DataTraits | undefined): Content {
  if (traits?.IsDatabase === undefined) return "unknown";
  return traits.IsDatabase ? "database" : "other files";
}

/** A database stays one until a running task has other files there. */
function contentNow(last: Seen, found: NodeData, inspection: Inspection): Content {
  if (inspection.isDatabase) return "database";
  const before = contentOf(last.traits);
  const onDisk = contentOf(found.traits);
  const runsOnOtherFiles = inspection.isUsed && !found.isEmpty && onDisk === "other files";
  if (before === "database" && !runsOnOtherFiles) return "database";
  if (onDisk !== "unknown") return onDisk;
  // An earlier search says nothing if the data was still empty then.
  return last.isFilled ? before : "unknown";
}

/** Keeps the last good state, and adds the facts that a later inspection needs to find the flaw. */
export function seenAfterFlaw(last: Seen, inspection: Inspection): Seen {
  let seen = last;
  // The spec of a task has shown a database. An inspection without that task must know this too.
  if (last.traits && inspection.isDatabase) {
    seen = { ...seen, traits: { ...last.traits, IsDatabase: true } };
  }
  return inspection.found || inspection.hasDiskFailed ? seen : { ...seen, hasVanished: true };
}
