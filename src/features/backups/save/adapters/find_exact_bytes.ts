/**
 * Finds the bytes of a backup's data that restic can lose. Calls run in other threads if the data
 * can be on a share that hangs.
 */
import { isDeepStrictEqual } from "node:util";
import { abortable } from "@/src/base/abortable.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { advanced } from "@/src/adapters/host/progress.ts";
import {
  type BytePath,
  bytePath,
  isBelow,
  outermost,
  textPath,
} from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import {
  attributeNames,
  attributeValue,
  hasOnlyAsciiAttributes,
  linkTarget,
} from "@/src/features/volumes/disks/adapters/path_reads.ts";
import { MARGIN_MS, notifies } from "@/src/features/volumes/disks/adapters/file_systems.ts";
import { type Entry, walk } from "@/src/features/volumes/disks/adapters/walk.ts";
import type { Changes } from "@/src/features/volumes/freeze/adapters/change_watch.ts";
import {
  type ExactBytes,
  type ExactEntry,
  MAX_EXACT_BYTES,
} from "../../repository/adapters/exact_bytes.ts";
import { hasLostBytes } from "../../repository/adapters/exact_paths.ts";
import type { Source } from "./restic_backup.ts";

/** More calls at a time are no faster on a local disk. */
const PARALLEL_CALLS = 8;

type Listed = Pick<Entry, "path" | "type">;

/** Reads all entries of the data. The paths of the result are those on this node. */
export function findExactBytes(source: Source, signal: AbortSignal): Promise<ExactBytes> {
  return findAmong(source, [], signal);
}

/** Whether the result of a search that began at `sinceMs` still holds. Nothing may write meanwhile. */
export async function isStillTrue(
  source: Source,
  { earlier, sinceMs }: { readonly earlier: ExactBytes; readonly sinceMs: number },
  signal: AbortSignal,
): Promise<boolean> {
  // Most data has no such bytes. Its pause stays short, because a new attribute sets the ctime.
  const since = `@${Math.floor((sinceMs - MARGIN_MS) / 1_000)}`;
  const only = earlier.size === 0 ? ["(", "-type", "l", "-o", "-newerct", since, ")"] : [];
  return isDeepStrictEqual(await findAmong(source, only, signal), earlier);
}

/** @param only the tests of `find` that choose the entries */
async function findAmong(
  source: Source,
  only: readonly string[],
  signal: AbortSignal,
): Promise<ExactBytes> {
  const finder = new Finder();
  const batch: Listed[] = [];
  // A call in this thread is several times faster, and `find` has just brought the inode into memory.
  const isLocal = source.folders.every(notifies);
  const mayBeAtRisk = ({ path, type }: Listed): boolean =>
    !isLocal || type === "l" || !hasOnlyAsciiAttributes(path);
  const afterBatch = () => {
    advanced();
    return finder.read(batch.splice(0).filter(mayBeAtRisk), signal);
  };
  const roots = outermost(new Set(source.folders.map(bytePath)));
  await walk(roots, { only, afterBatch, signal }, (entry) => batch.push(entry));
  return finder.found;
}

/** Brings an earlier result up to date, by reading only the entries that have changed. */
export async function updateExactBytes(
  earlier: ExactBytes,
  { tops, entries, folders }: Changes,
  signal: AbortSignal,
): Promise<ExactBytes> {
  const changed = new Set(tops);
  const isUnchanged = (path: BytePath) =>
    !changed.has(path) && !folders.has(path) && !isBelow(path, changed);
  const finder = new Finder();
  const changedFolders = [...folders].map((path) => ({ path, type: "d" }));
  await finder.read([...entries.values(), ...changedFolders], signal);
  return new Map([...earlier.entries().filter(([path]) => isUnchanged(path)), ...finder.found]);
}

class Finder {
  readonly found = new Map<BytePath, ExactEntry>();
  #bytes = 0;

  /** Stops just past the limit, so that `exactTags` notices the excess. */
  async read(entries: readonly Listed[], signal: AbortSignal): Promise<void> {
    const reading = runPool(entries, { limit: PARALLEL_CALLS, signal }, async (entry) => {
      if (this.#bytes > MAX_EXACT_BYTES) return;
      const exact = await readExactEntry(entry);
      advanced();
      if (!exact) return;
      this.found.set(entry.path, exact);
      this.#bytes += JSON.stringify([entry.path, exact]).length;
    });
    await abortable(reading, signal);
  }
}

/** A real U+FFFD counts too, because a restore cannot tell it from a lost byte. */
const isAtRisk = (bytes: BytePath): boolean => hasLostBytes(textPath(bytes));

/** Undefined if restic keeps all of the entry. restic itself reports an entry that is unreadable. */
async function readExactEntry({ path, type }: Listed): Promise<ExactEntry | undefined> {
  const exact: ExactEntry = {};
  const target = type === "l" ? await linkTarget(path) : undefined;
  if (target !== undefined && isAtRisk(target)) exact.target = target;
  const names = await attributeNames(path);
  for (const name of names.filter(isAtRisk).sort()) {
    const value = await attributeValue(path, name);
    if (value === undefined) continue;
    exact.attributes ??= [];
    exact.attributes.push({ name, value });
  }
  return exact.target !== undefined || exact.attributes ? exact : undefined;
}
