/**
 * The two halves of a swap: `moveOut` takes the old files out of a tree, and `moveIn` brings the
 * new ones in. Only files move, and both halves can be repeated after a crash.
 */
import { basename, dirname } from "node:path";
import { exists } from "../../disks/adapters/folders.ts";
import { isWorkName } from "../../disks/adapters/work_folder_names.ts";
import type { Area } from "./areas.ts";
import type { Folders } from "./entries.ts";
import type { HashSet } from "./hash_set.ts";
import { OpenFolder } from "../../disks/adapters/open_folder.ts";
import { pacer } from "../../disks/adapters/pacer.ts";
import { bytePath } from "../../disks/adapters/byte_paths.ts";

/** A tree to swap. Its `holes` are paths below it that the swap leaves alone. */
type Tree = Pick<Area, "path" | "holes">;

/** A name in an open folder. The file or folder of that name need not exist. */
interface Location {
  readonly parent: OpenFolder;
  readonly name: string;
}

/** Where `moveOut` keeps the old files. */
interface OldTree {
  readonly path: string;
  /** The owners, modes and times that the tree's folders had before the first attempt. */
  readonly folders: Folders;
  /** A tree with copies of the files that stay. They move to the old tree to make it whole. */
  readonly copies?: string | undefined;
}

/** Undefined without a `parent`, as when the swap has no old tree, or a tree lacks that folder. */
function locate(parent: OpenFolder | undefined, name: string): Location | undefined {
  return parent && { parent, name };
}

/** The path of a tree's top folder. Paths below it look like `/base/1`. */
const TOP = "";

/** Looking up more names without a break would stall the agent. */
const MAX_NAMES_AT_ONCE = 50_000;

const lastName = (path = ""): string => bytePath(basename(path));

/** Returns a function that lists a folder of the tree without holes and fleet's work folders. */
function nameLister(
  tree: Tree,
  options: { readonly skipsFiles?: boolean } = {},
): (folder: OpenFolder | undefined, path: string) => string[] {
  const holes = new Set(tree.holes.map(bytePath));
  return (folder, path) =>
    folder?.names(options).filter((name) => !isWorkName(name) && !holes.has(`${path}/${name}`)) ??
      [];
}

/** Moves all files except `staying` to the tree `old`. Without `old`, it DELETES them. */
export async function moveOut(
  tree: Tree,
  staying: Pick<HashSet, "has" | "size">,
  old?: OldTree,
): Promise<void> {
  const namesIn = nameLister(tree);
  const pace = pacer();

  /**
   * `path` is the entry's path below the tree. `inOldTree` and `copy` are the same path in the old
   * tree and in the tree of copies. Each is undefined if there is no such tree.
   */
  async function visit(
    path: string,
    entry: Location,
    inOldTree: Location | undefined,
    copy: Location | undefined,
  ): Promise<void> {
    await pace();
    using folder = entry.parent.open(entry.name);
    // All that is no folder counts as a file, also a symbolic link.
    if (!folder) return await moveFileOut(entry, inOldTree, { stays: staying.has(path), copy });
    using copies = copy?.parent.open(copy.name);
    const names = namesIn(folder, path);
    // The copy of a folder in which nothing changes takes one rename, and not one for each file.
    const isUnchanged = copies !== undefined && hasOnlyStaying(copies, path, names.length) &&
      folder.hasAttributesOf(copies);
    const isDone = isUnchanged && tryRenameToNew(copy!, inOldTree!);
    using oldFolder = inOldTree?.parent.ensure(inOldTree.name);
    for (const name of isDone ? [] : names) {
      const child = { parent: folder, name };
      await visit(`${path}/${name}`, child, locate(oldFolder, name), locate(copies, name));
    }
    oldFolder?.setAttributes(folder);
    const facts = old?.folders[path];
    if (facts) oldFolder?.setFacts(facts);
    // An old tree with only the changed files needs no folders in which nothing has changed.
    const keepsOnlyChanges = staying.size > 0 && !old?.copies;
    if (keepsOnlyChanges) inOldTree?.parent.removeIfEmpty(inOldTree.name);
  }

  /** Whether the folder has `count` entries, and all are copies of files that stay. */
  function hasOnlyStaying(copies: OpenFolder, path: string, count: number): boolean {
    const names = copies.names();
    return names.length === count && count <= MAX_NAMES_AT_ONCE &&
      names.every((name) => staying.has(`${path}/${name}`));
  }

  if (!exists(tree.path)) return;
  using parent = OpenFolder.at(dirname(tree.path));
  using oldParent = old && OpenFolder.at(dirname(old.path));
  // An earlier attempt may have taken the copies away, and also the folder around them.
  const copies = old?.copies !== undefined && exists(old.copies) ? old.copies : undefined;
  using copiesParent = copies === undefined ? undefined : OpenFolder.at(dirname(copies));
  await visit(
    TOP,
    { parent, name: lastName(tree.path) },
    locate(oldParent, lastName(old?.path)),
    locate(copiesParent, lastName(copies)),
  );
}

/** Returns false if an earlier attempt has made `to` already, or no rename reaches it. */
const tryRenameToNew = (from: Location, to: Location): boolean =>
  to.parent.factsOf(to.name) === undefined && from.parent.tryRename(from.name, to.parent, to.name);

/**
 * Moves one file to the old tree, or DELETES it if there is no old tree. If the file stays in
 * place, its copy moves instead.
 */
async function moveFileOut(
  file: Location,
  inOldTree: Location | undefined,
  { stays, copy }: { readonly stays: boolean; readonly copy: Location | undefined },
): Promise<void> {
  if (stays) {
    if (inOldTree && copy) await copy.parent.move(copy.name, inOldTree.parent, inOldTree.name);
    return;
  }
  if (inOldTree) await file.parent.move(file.name, inOldTree.parent, inOldTree.name);
  else file.parent.removeFile(file.name);
}

/**
 * Moves the new files from the tree `staged` into `tree`, which then has exactly the folders
 * `folders`. Without `staged`, no file comes in, and only the folders are adjusted.
 */
export async function moveIn(
  tree: Tree,
  staged: string | undefined,
  folders: Folders,
): Promise<void> {
  const namesIn = nameLister(tree);
  const foldersIn = nameLister(tree, { skipsFiles: true });
  const pace = pacer();

  /** `path` is the entry's path below the tree. `from` is that path in the staged tree. */
  async function visit(path: string, entry: Location, from: Location | undefined): Promise<void> {
    await pace();
    using folder = entry.parent.open(entry.name);
    if (folder) {
      using stagedFolder = from?.parent.open(from.name);
      const newNames = new Set(namesIn(stagedFolder, path));
      // The present folders are visited too, so that those which the new data lacks are removed.
      for (const name of newNames.union(new Set(foldersIn(folder, path)))) {
        const newEntry = newNames.has(name) ? locate(stagedFolder, name) : undefined;
        await visit(`${path}/${name}`, { parent: folder, name }, newEntry);
      }
      if (stagedFolder) folder.setAttributes(stagedFolder);
      // The folder stays if the new data has it. It gets that data's owner, mode and time.
      const facts = folders[path];
      if (facts) return folder.setFacts(facts);
      // The new data has no folder here, but it may have a file.
      entry.parent.removeIfEmpty(entry.name);
    }
    if (!from) return;
    const { label } = entry.parent;
    if (label !== undefined) await relabel(from, label);
    // Nothing is in the way, so one rename brings in the new file, or a whole new folder.
    await from.parent.move(from.name, entry.parent, entry.name);
  }

  /** A rename keeps the SELinux label of the work folder, which no container may read. */
  async function relabel({ parent, name }: Location, label: string): Promise<void> {
    await pace();
    parent.maybeSetLabel(name, label);
    using folder = parent.open(name);
    if (!folder) return;
    for (const child of folder.names()) await relabel({ parent: folder, name: child }, label);
  }

  using parent = OpenFolder.at(dirname(tree.path));
  const hasStaged = staged !== undefined && exists(staged);
  using stagedParent = hasStaged ? OpenFolder.at(dirname(staged)) : undefined;
  await visit(TOP, { parent, name: lastName(tree.path) }, locate(stagedParent, lastName(staged)));
}
