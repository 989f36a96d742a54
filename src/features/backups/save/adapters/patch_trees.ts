/** Reads and changes the trees of a live snapshot. restic calls an entry of a tree a "node". */
import { basename } from "node:path";
import { type BytePath, foldersAbove } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { fieldsOf, type Tree, withSubtree } from "../../repository/adapters/restic_format.ts";
import { type ScratchRepository, unusable } from "./scratch_repository.ts";
import type { Changes } from "@/src/features/volumes/freeze/adapters/change_watch.ts";
import { advanced } from "@/src/adapters/host/progress.ts";

/** restic stores a smaller file as one blob. */
const CHUNKED_BYTES = 512 * 1024;

/** The trees of the live snapshot. */
export interface LiveTrees {
  /** The temporary repository on this node that has them. */
  readonly scratch: ScratchRepository;
  readonly topFolder: BytePath;
  readonly topTreeId: string;
}

/**
 * Replaces the changed entries in the live snapshot's trees with those that restic has captured in
 * the freeze. An entry that was not captured has been deleted.
 * @returns the id of the new top tree
 */
export function mergeTrees(
  { scratch, topFolder, topTreeId }: LiveTrees,
  { tops, folders }: Changes,
  capturedTreeId: string,
  signal: AbortSignal,
): Promise<string> {
  const children = Map.groupBy([...tops, ...folders], parentOf);
  // `oldId` is the folder's tree in the live snapshot, and `newId` its tree in the captured one.
  // `folders` are merged entry by entry, while each of the `tops` is replaced as a whole.
  const merge = async (folder: BytePath, oldId: string, newId: string): Promise<string> => {
    signal.throwIfAborted();
    if (!children.has(folder)) return oldId;
    const tree = await scratch.tree(oldId);
    const capturedTree = await scratch.tree(newId);
    for (const path of children.get(folder)!) {
      const name = basename(path);
      const node = capturedTree.get(name);
      if (folders.has(path)) {
        // The folder gets its new metadata, and keeps its unchanged entries.
        const id = await merge(path, subtreeOf(tree, name), subtreeOf(capturedTree, name));
        tree.set(name, withSubtree(node!, id));
        // `withSubtree` edits restic's JSON as text, so its result is read back as a check.
        if (subtreeOf(tree, name) !== id) throw unusable("restic has another format");
      } else if (node) {
        tree.set(name, node);
      } else {
        tree.delete(name);
      }
    }
    return await scratch.addTree(tree);
  };
  return merge(topFolder, topTreeId, capturedTreeId);
}

/**
 * The blobs that the live snapshot has of the large changed files. restic need not store them
 * again, so a large database file needs room only for its changed chunks.
 */
export async function blobsOfLargeFiles(
  { scratch, topFolder, topTreeId }: LiveTrees,
  { entries }: Changes,
): Promise<string[]> {
  const largeFiles = [...entries.values()]
    .filter((entry) => entry.size > CHUNKED_BYTES)
    .map((entry) => entry.path);
  // The search descends only into the folders above those files.
  const pathsToVisit = new Set([...largeFiles, ...largeFiles.flatMap(foldersAbove)]);
  const children = Map.groupBy(pathsToVisit, parentOf);
  const blobs: (readonly string[])[] = [];
  const visit = async (folder: BytePath, id: string) => {
    const tree = await scratch.tree(id);
    for (const path of children.get(folder) ?? []) {
      advanced();
      const node = tree.get(basename(path));
      if (!node) continue;
      const { subtree, content } = fieldsOf(node);
      if (subtree) await visit(path, subtree);
      else blobs.push(content ?? []);
    }
  };
  await visit(topFolder, topTreeId);
  return blobs.flat();
}

function subtreeOf(tree: Tree, name: BytePath): string {
  const node = tree.get(name);
  const id = node && fieldsOf(node).subtree;
  if (!id) throw unusable("a folder is missing");
  return id;
}

const parentOf = (path: BytePath): BytePath => path.slice(0, path.lastIndexOf("/"));
