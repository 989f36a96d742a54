/**
 * Lists the files and folders of a tree on this node with `find`, for the plans and comparisons of
 * a replacement. Paths are byte paths: they have one character for each byte, because file names
 * need not be UTF-8.
 */
import { FleetError } from "@/src/base/errors.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import { find, IS_WORK, literal } from "../../disks/adapters/walk.ts";
import type { FolderFacts } from "../../disks/adapters/open_entry.ts";

export interface Entry extends FolderFacts {
  /** A byte path below the tree, such as `/a/b`. It is empty for the tree itself. */
  readonly path: string;
  readonly type: "folder" | "file" | "other";
  readonly size: number;
  /** The room that the entry takes on a disk. */
  readonly bytes: number;
  /** Hard links of one file have the same value. Absent if the file certainly has one name. */
  readonly inode?: string;
  /** `INODE CTIME`, which changes with every write. The entries of a backup have none. */
  readonly stamp?: string;
}

/** The owner, mode and time of a tree's folders, by their byte paths below the tree. */
export type Folders = Record<string, FolderFacts>;

interface ListOptions {
  /** Paths below the tree to leave out. */
  readonly holes?: readonly string[];
  readonly onlyFolders?: boolean;
  /** Set if programs may remove entries meanwhile, so that the list need not be whole. */
  readonly isLive?: boolean;
  readonly signal?: AbortSignal;
}

/** The fields that {@link parseEntry} reads. */
const LINE_FORMAT = "%y %s %b %U %G %m %n %D:%i %T@ %C@ /%P\\0";

/**
 * Calls `take` for each entry of the tree, and for a folder before its entries. It skips fleet's
 * hidden work folders, in which new data waits. A missing tree has no entries.
 */
export async function listTree(
  tree: string,
  { holes = [], onlyFolders, isLive, signal = new AbortController().signal }: ListOptions,
  take: (entry: Entry) => void,
): Promise<void> {
  if (!exists(tree)) return;
  const orIsHole = holes.flatMap((hole) => ["-o", "-path", literal(tree + hole)]);
  // The tree itself can be a work folder.
  const skip = ["(", ...IS_WORK, ...orIsHole, ")", "!", "-path", literal(tree), "-prune"];
  const typeTest = onlyFolders ? ["-type", "d"] : [];
  const expression = [...skip, "-o", ...typeTest, "-printf", LINE_FORMAT];
  const errors = await find([bytePath(tree)], expression, signal, (line) => take(parseEntry(line)));
  if (errors > 0 && !isLive) {
    throw new FleetError("unavailable", `${tree} cannot be read: check its disk`);
  }
}

export async function foldersOf(tree: string, options: ListOptions): Promise<Folders> {
  const folders: Folders = {};
  await listTree(tree, { ...options, onlyFolders: true }, (entry) => {
    folders[entry.path] = folderFacts(entry);
  });
  return folders;
}

export function folderFacts({ uid, gid, mode, mtime }: Entry): FolderFacts {
  return { uid, gid, mode, mtime };
}

/** All that two files must have in common to be equal, apart from their contents. */
export const factsOf = ({ path, type, size, mtime, mode, uid, gid }: Entry): string =>
  `${type} ${size} ${mtime} ${mode} ${uid} ${gid} ${path}`;

/** The ctime of an entry on this node. */
export const changedAtMs = (entry: Entry): number => 1_000 * Number(entry.stamp!.split(" ")[1]);

/** The `DEVICE:INODE` of an entry on this node. */
export const idOf = (entry: Entry): string => entry.stamp!.split(" ")[0]!;

function parseEntry(line: string): Entry {
  const [type, size, blocks, uid, gid, mode, links, inode, mtime, ctime] = line.split(" ", 10);
  const path = line.slice(line.indexOf("/"));
  const hasHardLinks = type !== "d" && links !== "1";
  return {
    path: path === "/" ? "" : path,
    type: typeOf(type!),
    size: Number(size),
    bytes: 512 * Number(blocks),
    uid: Number(uid),
    gid: Number(gid),
    mode: parseInt(mode!, 8),
    // find prints more than the nine digits of the nanoseconds.
    mtime: mtime!.slice(0, mtime!.indexOf(".") + 10),
    stamp: `${inode} ${ctime}`,
    ...(hasHardLinks && { inode: inode! }),
  };
}

function typeOf(letter: string): Entry["type"] {
  if (letter === "d") return "folder";
  return letter === "f" ? "file" : "other";
}
