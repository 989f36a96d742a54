/** Describes what a pass of rsync must copy of each part. */
import { type BytePath, bytePath, isWithin } from "../../disks/adapters/byte_paths.ts";
import type { Link, LinkedFiles } from "../../disks/adapters/hard_links.ts";
import type { Entry } from "../../disks/adapters/walk.ts";
import type { Changes } from "./change_watch.ts";

/** The limit for a list of changed paths. With more, all files are in doubt. */
export const MAX_PATH_LIST_BYTES = 16 * 1024 * 1024;

/**
 * What may differ between a part and its copy. Paths begin with `./`. Otherwise rsync would take a
 * name with `#` or `;` for a comment.
 */
export interface Differences {
  /** The paths in doubt. Undefined if all files are in doubt. */
  readonly doubts: readonly BytePath[] | undefined;
  /**
   * Set if a watch has answered. The copy is exact once these paths are deleted and the doubts are
   * copied. If anything has changed, the doubts then include `.`, the part's own folder.
   */
  readonly removed?: readonly BytePath[] | undefined;
  /** The hard links to files of earlier parts. */
  readonly links: readonly Link[];
  /** The name by which a later pass finds this pass's listing. Empty if none was kept. */
  readonly listing: string;
  /**
   * Set if this live pass has started a watch. The last pass may then copy only what the watch
   * reports, so this pass must get all other files right.
   */
  readonly isWatched: boolean;
  /** Set if there may be sparse files, whose "holes" take no room on the disk. */
  readonly holes: boolean;
}

/** A part's result before the hard links of all parts are known. */
export type Draft = Omit<Differences, "doubts" | "links"> & {
  readonly doubts: Set<BytePath> | undefined;
};

/** Notes a name of a file, and returns whether the file has an earlier name. */
export type AddName = (entry: Entry, path: BytePath) => boolean;

/**
 * The watch's changes in one part. Undefined if the whole part, or too much of it, has changed.
 * The `tops` are the topmost paths of the changed subtrees, and some of them are gone. `entries`
 * has what exists at and below them now. The `folders` are others whose metadata may differ.
 */
export function changesIn(
  path: string,
  { tops, entries, folders }: Changes,
  addName: AddName,
): Draft | undefined {
  const root = bytePath(path);
  const nameOf = (path: BytePath) => `.${path.slice(root.length)}`;
  const namesOf = (paths: readonly BytePath[]) =>
    paths.filter((path) => isWithin(path, root)).map(nameOf);
  const doubts = new Set(namesOf([...folders, ...entries.keys()]));
  const hasWholePartChanged = tops.some((top) => isWithin(root, top));
  if (hasWholePartChanged || !fitsOneList(doubts)) return undefined;
  const entriesOfPart = [...entries.values()].filter(({ path }) => isWithin(path, root));
  for (const entry of entriesOfPart) addName(entry, nameOf(entry.path));
  // A plain file stays until it is replaced, so that rsync can send only its changed blocks.
  const removed = namesOf(tops.filter((top) => entries.get(top)?.type !== "f"));
  return { doubts, removed, listing: "", isWatched: false, holes: entriesOfPart.some(hasHoles) };
}

/** Adds the hard links to the results of all parts. */
export function withLinks(
  drafts: readonly Draft[],
  files: LinkedFiles,
  isLive: boolean,
): Differences[] {
  // If one name of a file is in doubt, all of its names are. A copy of only some names would turn
  // the file into two.
  for (const names of files.all()) {
    if (!names.some(({ part, path }) => isInDoubt(path, drafts[part]!.doubts))) continue;
    for (const { part, path } of names) drafts[part]!.doubts?.add(path);
  }
  return drafts.map(({ doubts, ...draft }, part) => ({
    ...draft,
    doubts: doubts && fitsOneList(doubts) ? [...doubts] : undefined,
    links: files.linksOf(part).filter(({ path }) => isLive || isInDoubt(path, doubts)),
  }));
}

/** Without a set of doubts, all paths are in doubt. */
const isInDoubt = (path: BytePath, doubts: ReadonlySet<BytePath> | undefined): boolean =>
  doubts === undefined || doubts.has(path);

export const hasHoles = ({ type, diskBytes, size }: Entry): boolean =>
  type === "f" && diskBytes < size;

const fitsOneList = (paths: ReadonlySet<BytePath>): boolean =>
  paths.values().reduce((bytes, path) => bytes + path.length + 1, 0) <= MAX_PATH_LIST_BYTES;
