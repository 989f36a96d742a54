/**
 * Lists the files of a folder, and finds those that are in doubt since an earlier listing.
 *
 * Size and mtime prove nothing: a program can set the mtime back, and a write to a mapped page that
 * is already dirty changes no timestamp. So a pass lists each file's path, inode and ctime,
 * waits for the writes under way, flushes the file system, and only then reads. The flush makes all
 * mapped pages read-only, and the next write to one of them changes the ctime. A file with the same
 * entry in a later listing of the same mounting therefore still has the content that was read.
 */
import { hash as digest } from "node:crypto";
import { basename } from "node:path";
import { type BytePath, bytePath } from "../../disks/adapters/byte_paths.ts";
import { mountingOf } from "../../disks/adapters/mountings.ts";
import { walk } from "../../disks/adapters/walk.ts";
import type { Changes } from "./change_watch.ts";
import { type AddName, hasHoles, MAX_PATH_LIST_BYTES } from "./differences.ts";
import { stampedFile, WriteBarrier } from "./write_barrier.ts";

interface ScanResult {
  /** False if the walk could not list every entry. */
  readonly isWhole: boolean;
  /** The hashes for the new listing, unsorted. */
  readonly hashes: readonly number[];
  /** The paths that must be copied again. */
  readonly doubts: Set<BytePath>;
  /** The length of all paths in doubt, including those that did not fit into `doubts`. */
  readonly doubtBytes: number;
  /** Whether there is a sparse file. */
  readonly holes: boolean;
}

interface ScanOptions {
  /** What a watch has recorded since the earlier listing. */
  readonly changes: Changes | undefined;
  readonly addName: AddName;
  /** The sorted hashes of the earlier listing. Undefined if there is none that proves anything. */
  readonly known: Float64Array | undefined;
  /** Whether to collect the hashes for a new listing. */
  readonly makesProof: boolean;
}

/** Walks over a folder or file, and finds the entries that are not in the earlier listing. */
export async function scan(
  path: string,
  { known, makesProof, changes, addName }: ScanOptions,
  signal: AbortSignal,
): Promise<ScanResult> {
  const root = bytePath(path);
  const mounting = mountingOf(path);
  const barrier = makesProof ? await WriteBarrier.open(signal) : undefined;
  const hashes: number[] = [];
  const doubts = new Set<BytePath>();
  let holes = false;
  let doubtBytes = 0;
  const isWhole = await walk([root], { signal }, (entry) => {
    const { type, ctime, size, id } = entry;
    if (entry.path === root && type === "d") return;
    // A single file has no path below its root.
    const name = `./${entry.path.slice(root.length + 1) || basename(root)}`;
    if (type !== "d") addName(entry, name);
    holes ||= hasHoles(entry);
    const hash = hashOf(`${mounting} ${ctime} ${size} ${id} ${name}`);
    if (barrier?.include(stampedFile(entry))) hashes.push(hash);
    // The watch overrules the listing. If a folder was renamed and then renamed back, its files
    // still match the listing, although the earlier pass may not have found them to copy.
    const isUnchanged = known && includesSorted(known, hash) && !changes?.entries.has(entry.path);
    if (isUnchanged) return;
    doubtBytes += name.length + 1;
    if (known && doubtBytes <= MAX_PATH_LIST_BYTES) doubts.add(name);
  });
  await barrier?.wait(signal);
  return { isWhole, hashes, doubts, doubtBytes, holes };
}

/** 48 bits of SHA-1. A changed file among a million looks unchanged once in 280 million times. */
const hashOf = (text: string): number => digest("sha1", text, "buffer").readUIntBE(0, 6);

/** A binary search. */
function includesSorted(sorted: Float64Array, value: number): boolean {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! < value) low = middle + 1;
    else high = middle;
  }
  return sorted[low] === value;
}
