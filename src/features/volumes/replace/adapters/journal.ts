/** The format of a journal, and how it is stored. */
import { dirname } from "node:path";
import { syncDirectory } from "@/src/adapters/host/replace_file.ts";
import { exists, flush } from "../../disks/adapters/folders.ts";
import { readNote, writeNote } from "../../disks/adapters/own_folder.ts";
import { writeAndFlush } from "../../disks/adapters/written_disks.ts";
import type { Area } from "./areas.ts";
import type { Folders } from "./entries.ts";
import type { HashSet } from "./hash_set.ts";

/**
 * The swap of one area, which is a tree within one mount or subvolume. Its `holes` are the paths
 * below it that the swap leaves alone.
 */
export interface Swap extends Pick<Area, "path" | "holes"> {
  /** A work folder from which renames reach the area. If it is missing, the disk is not mounted. */
  readonly work: string;
  /** The tree with the new data. */
  readonly staged?: string | undefined;
  /**
   * Set if the new data is not copied, because it is on this disk already, as after a move. This
   * tree is first renamed to `staged`, so that no list of data shows it with some files gone.
   */
  readonly taken?: string | undefined;
  /** The tree in which the old files end up. Without it, they are deleted. */
  readonly aside?: string | undefined;
  /** The area's folders before the swap. */
  readonly before: Folders;
  /** The area's folders after the swap. */
  readonly after: Folders;
  /**
   * Set if `staged` also has copies of the unchanged files, which stay in place. The copies go to
   * the old files, so that the old data is whole.
   */
  readonly hasCopies?: boolean | undefined;
  /** Set when a later job has given the swap up, because its work folder is missing. */
  readonly isDropped?: boolean;
}

/** A small JSON file that is written once the new data is on the disk. */
export interface Receipt {
  readonly path: string;
  readonly value: unknown;
}

export interface Journal {
  /** The time at which the job started. The old data is set aside as `NAME@at`. */
  readonly at: string;
  /** The volumes and folders that change. */
  readonly names: readonly string[];
  readonly swaps: readonly Swap[];
  /** The symbolic links to make, each with its target. */
  readonly links: Readonly<Record<string, string>>;
  readonly receipts: readonly Receipt[];
  /** Temporary folders that held the source of the new data. They are deleted afterwards. */
  readonly spent?: readonly string[];
  /** The folders in `fleet-volumes/aside` that record the old data, one for each name. */
  readonly asides: readonly string[];
  /** Those of `asides` with all the data that a restore has found. Its undo needs the empty too. */
  readonly undoable?: readonly string[];
}

/** A swap with its position in the journal, which is a part of its files' names. */
export interface NumberedSwap {
  readonly swap: Swap;
  readonly index: number;
}

export const readJournal = (record: string): Journal =>
  JSON.parse(Deno.readTextFileSync(`${record}/journal`));

/** The record's journal, if all its steps are done. */
export const finishedJournal = (record: string): Journal | undefined =>
  readNote(`${record}/finished`);

/**
 * Flushes the work folders, and then writes the journal. From here on, the swap always finishes.
 * @param staying for each swap, the files that it leaves in place
 */
export async function writeJournal(
  record: string,
  journal: Journal,
  staying: readonly HashSet[],
): Promise<void> {
  for (const [index, { bytes }] of staying.entries()) {
    if (bytes.length === 0) continue;
    await writeAndFlush([record], () => Deno.writeFile(`${record}/staying-${index}`, bytes));
  }
  for (const work of workFoldersOf(journal)) await flush(work);
  syncDirectory(dirname(record));
  writeNote(`${record}/journal`, journal);
}

/** Whether the swap's disk is not mounted, or its work folder is gone for good. */
export const isLost = (swap: Swap): boolean => !exists(swap.work);

/**
 * Rewrites the journal, so that its next run skips the lost swaps and creates no links. The new
 * data will not be whole then, so `receipts` replace the ones that would report a success.
 */
export function dropLostSwaps(record: string, receipts: readonly Receipt[]): void {
  const journal = readJournal(record);
  const swaps = journal.swaps.map((swap) => ({ ...swap, isDropped: isLost(swap) }));
  writeNote(`${record}/journal`, { ...journal, swaps, links: {}, receipts });
}

export const activeSwaps = (journal: Journal): NumberedSwap[] =>
  journal.swaps.map((swap, index) => ({ swap, index })).filter(({ swap }) => !swap.isDropped);

/** They lie on all disks that the journal changes. */
export function workFoldersOf(journal: Journal): string[] {
  return [...new Set(activeSwaps(journal).map(({ swap }) => swap.work))];
}
