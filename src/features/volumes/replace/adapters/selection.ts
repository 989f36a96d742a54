/**
 * Chooses what to fetch of the new data for one area. It leaves out the unchanged files, and the
 * area's "holes": paths that stay as they are, such as inner mounts.
 */
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { LOST_AND_FOUND } from "../../disks/adapters/folders.ts";
import type { Area } from "./areas.ts";
import { type Entry, folderFacts, type Folders } from "./entries.ts";
import { HashSet } from "./hash_set.ts";
import { isMountPoint } from "../../disks/adapters/path_facts.ts";
import { bytePath, isStrictlyWithin, isWithin, textPath } from "../../disks/adapters/byte_paths.ts";
import type { Source } from "./source.ts";

/** To bound memory, each hard link of a smaller file counts as a file of its own. */
const MIN_LINKED_BYTES = 256 * 1024;
/** Beyond this number of files, each hard link counts as a file of its own too. */
const MAX_LINKED_FILES = 100_000;

/** The path of the area's top folder. Paths below it look like `/db/wal`. */
const TOP = "";

/** All paths are below the area. They have one character for each byte. */
export interface Selection {
  /** The files and whole folders to fetch. */
  readonly wanted: readonly string[];
  /** The room that they need. */
  readonly bytes: number;
  /** The folders that are not fetched whole. */
  readonly partial: Folders;
  /** The files that stay in place. */
  readonly staying: HashSet;
}

/** Whether the source has nothing for the area, not even its top folder. */
export const isAbsent = ({ wanted, partial }: Selection): boolean =>
  wanted.length === 0 && !partial[TOP];

interface SelectOptions {
  /** The files whose room is counted already. Areas that are staged together share the set. */
  readonly countedInodes: Set<string>;
  /** Whether the area has this file of the source already. */
  readonly stays?: (entry: Entry) => boolean;
  readonly signal: AbortSignal;
}

/** @throws FleetError invalid if the new data is a link, or has a file in the place of a mount */
export async function select(
  area: Area,
  source: Source,
  { countedInodes, stays, signal }: SelectOptions,
): Promise<Selection> {
  const holes = area.holes.map(bytePath);
  const isMounted = isMountPoint(area.path);
  // No file can take the place of a mount point, or of a folder that contains a hole.
  const mustBeFolder = (path: string): boolean =>
    (isMounted && path === TOP) || holes.some((hole) => isStrictlyWithin(hole, path));

  const paths = new WantedPaths();
  const staying = new HashSet();
  let bytes = 0;
  // The listing's callback only notes these two faults. They are thrown when the listing has ended.
  let isOnlyLink = false;
  let fileAtMount: string | undefined;
  await source.list(area.from, (entry) => {
    const { path, type } = entry;
    if (isLinkInPlaceOfData(area, entry)) isOnlyLink = true;
    paths.advanceTo(path);
    const hole = holes.find((hole) => isWithin(path, hole));
    if (hole !== undefined) {
      // Fetching `lost+found` does no harm, because the swap skips it. So its folder stays whole.
      if (hole !== `/${LOST_AND_FOUND}`) paths.leaveOut();
      return;
    }
    if (type === "folder") {
      paths.addFolder(entry);
    } else if (mustBeFolder(path)) {
      fileAtMount = path;
    } else if (stays?.(entry)) {
      staying.add(path);
      paths.leaveOut();
      return;
    } else {
      paths.addFile(path);
    }
    bytes += countBytes(entry, countedInodes);
  }, signal);

  if (isOnlyLink) throw onlyLinkSaved(area);
  if (fileAtMount !== undefined) throw mountIsNoFolder(area.path + textPath(fileAtMount));
  const { wanted, partial } = paths.finish();
  return { wanted, bytes, partial, staying };
}

/** Whether the source has a symbolic link where the whole volume or folder should be. */
function isLinkInPlaceOfData(area: Area, { path, type }: Entry): boolean {
  // `inner` is the area's path inside the volume or folder.
  const isTopOfData = path === TOP && area.inner === TOP;
  // The type `other` is neither a file nor a folder, and at the top it means a symbolic link.
  return isTopOfData && type === "other";
}

/** The room that an entry adds. Further hard links of a file add none. */
function countBytes({ inode, bytes }: Entry, countedInodes: Set<string>): number {
  if (inode === undefined || bytes < MIN_LINKED_BYTES) return bytes;
  if (countedInodes.has(inode)) return 0;
  if (countedInodes.size < MAX_LINKED_FILES) countedInodes.add(inode);
  return bytes;
}

function onlyLinkSaved(area: Area): FleetError {
  const title = dataTitle(area.name);
  return new FleetError(
    "invalid",
    `only a link was saved of ${title}, and none of its files: choose a newer backup`,
  );
}

function mountIsNoFolder(path: string): FleetError {
  return new FleetError(
    "invalid",
    `${path} has a mount, but is no folder in the new data: unmount that first`,
  );
}

/**
 * Shortens a list of files to fetch. A folder of which nothing is left out is named once, in place
 * of all paths inside it. Builds the shortest list of paths from a listing that has each folder
 * before its entries.
 */
class WantedPaths {
  readonly #wanted: string[] = [];
  readonly #partial: Folders = {};
  /** The folders around the current entry, with the index in `#wanted` at which each begins. */
  readonly #openFolders: { folder: Entry; firstWanted: number }[] = [];

  /** Closes the folders that the listing has left when it reaches `path`. */
  advanceTo(path: string): void {
    const open = this.#openFolders;
    while (open.length > 0 && !isStrictlyWithin(path, open.at(-1)!.folder.path)) {
      this.#closeFolder();
    }
  }

  addFolder(folder: Entry): void {
    this.#openFolders.push({ folder, firstWanted: this.#wanted.length });
  }

  addFile(path: string): void {
    this.#wanted.push(path);
  }

  /** The current entry is not fetched, so no folder around it can be fetched whole. */
  leaveOut(): void {
    for (const { folder } of this.#openFolders) this.#partial[folder.path] ??= folderFacts(folder);
  }

  finish(): { readonly wanted: readonly string[]; readonly partial: Folders } {
    while (this.#openFolders.length > 0) this.#closeFolder();
    return { wanted: this.#wanted, partial: this.#partial };
  }

  /** The path of a whole folder takes the place of all paths inside it. */
  #closeFolder(): void {
    const { folder, firstWanted } = this.#openFolders.pop()!;
    if (!this.#partial[folder.path]) this.#wanted.splice(firstWanted, Infinity, folder.path);
  }
}
