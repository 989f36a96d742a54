/**
 * Keeps work on a list of relative paths inside one folder tree. The list and the tree's symbolic
 * links can come from another node, so neither `..` nor a link may lead to this node's other files.
 */
import { FleetError } from "@/src/base/errors.ts";
import { type BytePath, bytePath, foldersAbove } from "./byte_paths.ts";
import { statusOf } from "./file_status.ts";
import { tryMkdir } from "./path_calls.ts";
import { find } from "./walk.ts";

/** Use one instance for one list of paths, because it remembers the folders that it has checked. */
export class InsidePaths {
  readonly #checkedFolders = new Set<BytePath>();

  /**
   * Joins a tree and a path that begins with `./`. Returns undefined if the path is malformed, or
   * if a folder above it is missing, a link or a file. `makesFolders` creates the missing ones.
   */
  async join(
    tree: string,
    path: BytePath,
    { makesFolders = false } = {},
  ): Promise<BytePath | undefined> {
    const [dot, ...names] = path.split("/");
    if (dot !== "." || names.length === 0 || !names.every(isName)) return undefined;
    const root = bytePath(tree);
    const between = foldersAbove(path.slice(1)).reverse().map((folder) => root + folder);
    for (const folder of [root, ...between]) {
      if (this.#checkedFolders.has(folder)) continue;
      const status = await statusOf(folder);
      const isFolder = status ? status.type === "folder" : makesFolders && await tryMkdir(folder);
      if (!isFolder) return undefined;
      this.#checkedFolders.add(folder);
    }
    return root + path.slice(1);
  }
}

/** Deletes these paths of the tree, which begin with `./`. Skips a path that would lead outside. */
export async function removeInside(
  tree: string,
  paths: readonly BytePath[],
  signal: AbortSignal,
): Promise<void> {
  const inside = new InsidePaths();
  const safePaths: BytePath[] = [];
  for (const path of paths) {
    const joined = await inside.join(tree, path);
    if (joined !== undefined) safePaths.push(joined);
  }
  const errorCount = await find(safePaths, ["-delete"], signal, () => {});
  if (errorCount > 0) {
    throw new FleetError("unavailable", `files in ${tree} could not be deleted: check the disk`);
  }
}

/**
 * Whether this is a plain file name: not empty, `.` or `..`, and made of bytes other than zero.
 * A character above 255 would become another byte, such as a slash.
 */
const isName = (name: string): boolean =>
  !/^\.{0,2}$|[\u0100-\uffff]/.test(name) && !name.includes("\0");
