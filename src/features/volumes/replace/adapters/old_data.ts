/**
 * Keeps the files that a swap replaces as set-aside data. Renames cannot leave a zone, so the files
 * lie in one tree for each area, and the entry's note lists these trees as "pieces".
 */
import { basename, dirname } from "node:path";
import {
  type AsideNote,
  newAside,
  piecesOf,
  type PutNote,
  removeAside,
  timeOfAside,
} from "../../set_aside/adapters/entries.ts";
import { keepEmptyData } from "../../set_aside/adapters/empty_data.ts";
import { isStrictlyWithin } from "../../disks/adapters/byte_paths.ts";
import { writeAndFlush } from "../../disks/adapters/written_disks.ts";
import { copyTree } from "../../disks/adapters/copy_at_rest.ts";
import { discardTree, exists, isEmpty, removeTree, sizeOf } from "../../disks/adapters/folders.ts";
import { readNote, writeNote } from "../../disks/adapters/own_folder.ts";
import type { Area } from "./areas.ts";
import { diskOf, roomAt } from "../../disks/adapters/path_facts.ts";
import {
  makeWorkFolder,
  newWorkPath,
  treeOrItsWorkFolder,
  workParentsOutside,
} from "../../disks/adapters/work_folders.ts";
import { FOREIGN_PART } from "../room_for_old_data.core.ts";

/** The tree of each piece, by the piece's path below the data. That path is "" for the top. */
type Pieces = Readonly<Record<string, string>>;

/**
 * Writes the entry for the old data of one volume or folder, before any file moves. Returns the
 * entry's folder, and the tree that takes each area's files.
 * @param parents for each area, a folder that renames from the area can reach
 */
export function planAside(
  ownFolder: string,
  { name, at, note }: { readonly name: string; readonly at: string; readonly note: AsideNote },
  parents: ReadonlyMap<Area, string>,
): { entry: string; trees: Map<Area, string> } {
  const entry = dirname(newAside(ownFolder, name, at, note));
  const trees = new Map<Area, string>();
  const pieces: Record<string, string> = {};
  for (const [area, parent] of parents) {
    const liesInEntry = parent === ownFolder && isOneWholeTree(note, parents.size);
    const tree = liesInEntry ? `${entry}/data` : newTreePath(ownFolder, entry, parent);
    trees.set(area, tree);
    pieces[area.inner] = tree;
  }
  writePieces(entry, note, pieces);
  return { entry, trees };
}

/**
 * Writes the entry for single files that a restore of a path replaces. Creates their tree, in
 * the folder `parent` outside the data.
 */
export function planChangedAside(
  ownFolder: string,
  { name, put }: { readonly name: string; readonly put: PutNote },
  parent: string,
): { id: string; tree: string } {
  const note: AsideNote = { kind: "changes", put };
  const pathInEntry = newAside(ownFolder, name, new Date().toISOString(), note);
  const entry = dirname(pathInEntry);
  const tree = newTreePath(ownFolder, entry, parent);
  writePieces(entry, note, { "": tree });
  makeWorkFolder(dirname(tree));
  Deno.mkdirSync(tree);
  return { id: `${name}@${timeOfAside(pathInEntry)}`, tree };
}

/**
 * Runs after the swap. It deletes old data that is empty. A piece that still lies inside the data,
 * where containers see it, moves out if a disk has room.
 * @param dataPaths the paths of all swapped data
 * @param remembersEmpty whether an undo must find out that the data was empty
 */
export async function tidyAsideAfterSwap(
  ownFolder: string,
  entry: string,
  dataPaths: readonly string[],
  remembersEmpty: boolean,
): Promise<void> {
  const note = readNote<AsideNote>(`${entry}/note.json`)!;
  const pieces = { ...piecesOf(entry) };
  if (Object.values(pieces).every(isEmpty)) {
    const top = pieces[""];
    if (remembersEmpty && top !== undefined && exists(top)) {
      await keepEmptyData(ownFolder, basename(entry), top);
    }
    // The work folder around a tree must go too.
    return await removeAside({ trees: [...Object.values(pieces).map(treeOrItsWorkFolder), entry] });
  }
  for (const [inner, tree] of Object.entries(pieces)) {
    const parent = await betterParentFor(tree, ownFolder, dataPaths);
    if (parent === undefined) continue;
    const copy = newTreePath(ownFolder, entry, parent);
    // A crash can leave both the tree and its copy. `spare` names the one that does not count, so
    // that it is deleted with the entry.
    writePieces(entry, { ...note, spare: dirname(copy) }, pieces);
    if (!await tryToCopy(tree, copy)) continue;
    pieces[inner] = copy;
    writePieces(entry, { ...note, spare: dirname(tree) }, pieces);
    await removeTree(dirname(tree));
  }
}

/** Whether one tree has all the old data. The kind `changes` has only the files that differed. */
const isOneWholeTree = (note: AsideNote, pieceCount: number): boolean =>
  pieceCount === 1 && note.kind !== "changes";

/**
 * A path for a tree, inside a new hidden work folder in the folder `parent`. If `parent` is fleet's
 * own folder, the work folder goes into the entry.
 */
function newTreePath(ownFolder: string, entry: string, parent: string): string {
  return `${newWorkPath(parent === ownFolder ? entry : parent)}/data`;
}

/**
 * Writes the entry's note with the paths of its trees. One tree with all the data goes into the
 * field `parked`, and anything else into `pieces`.
 */
function writePieces(entry: string, note: AsideNote, pieces: Pieces): void {
  const isWhole = isOneWholeTree(note, Object.keys(pieces).length);
  const location = isWhole ? { parked: pieces[""] } : { pieces };
  writeNote(`${entry}/note.json`, { ...note, ...location });
}

/**
 * For a tree inside the data, returns a folder outside that has room, on the same disk if possible.
 * Undefined if the tree is outside already or is missing, or if no folder has room.
 */
async function betterParentFor(
  tree: string,
  ownFolder: string,
  dataPaths: readonly string[],
): Promise<string | undefined> {
  const dataAround = dataPaths.toSorted().find((path) => isStrictlyWithin(tree, path));
  if (dataAround === undefined || !exists(tree)) return undefined;
  const bytes = await sizeOf(tree, new AbortController().signal) ?? 0;
  const withRoom = workParentsOutside(ownFolder, dataAround, dataPaths)
    .filter((parent) => bytes <= FOREIGN_PART * roomAt(parent).usable);
  return withRoom.find((parent) => diskOf(parent) === diskOf(tree)) ?? withRoom[0];
}

/** Returns whether the copy is on the disk. A failed copy is deleted. */
async function tryToCopy(tree: string, copy: string): Promise<boolean> {
  try {
    makeWorkFolder(dirname(copy));
    await writeAndFlush([dirname(copy)], () => copyTree(tree, copy));
    return true;
  } catch {
    await discardTree(dirname(copy));
    return false;
  }
}
