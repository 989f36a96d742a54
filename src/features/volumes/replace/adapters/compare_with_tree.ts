/**
 * Compares the present data with a tree on this node, such as its checkpoint. Unchanged files then
 * stay in place, and people are told of the new files. A file's stamp can prove that it is
 * unchanged; otherwise a helper reads it.
 */
import { hash } from "node:crypto";
import { flushAll, provesByTime } from "../../disks/adapters/file_systems.ts";
import { bytePath, textPath } from "../../disks/adapters/byte_paths.ts";
import { mountingAt } from "../../disks/adapters/mountings.ts";
import { WriteBarrier } from "../../freeze/adapters/write_barrier.ts";
import { findEqualFiles, PathBatches } from "../../patch/adapters/agent/equal_files.ts";
import type { StartHelper } from "../../patch/adapters/agent/helper_process.ts";
import type { Area } from "./areas.ts";
import { changedAtMs, type Entry, factsOf, idOf, listTree } from "./entries.ts";
import { HashSet } from "./hash_set.ts";
import { pacer } from "../../disks/adapters/pacer.ts";

/** The most new files that a result names. */
const NAMED_FILES = 5;

interface AddedFiles {
  readonly count: number;
  /** The first names in alphabetical order. */
  readonly names: string[];
}

export interface TreeComparison {
  /** For each area, the paths of the present files that equal the tree's. */
  readonly unchanged: ReadonlyMap<Area, HashSet>;
  /** The files that the tree lacks, by the name of their volume or folder. */
  readonly added: ReadonlyMap<string, AddedFiles>;
}

export interface AreaFile {
  readonly area: Area;
  readonly entry: Entry;
}

/**
 * Makes a function for one listing, which gives a file's stamp with its mounting and its absolute
 * path. `tree` is the path of the listed tree.
 */
export function stampReader(): (tree: string, entry: Entry) => string {
  const mountings = new Map<string, string>();
  return (tree, entry) => {
    const path = bytePath(tree) + entry.path;
    const device = idOf(entry).split(":")[0]!;
    if (!mountings.has(device)) mountings.set(device, mountingAt(textPath(path)));
    return `${mountings.get(device)} ${entry.stamp} ${path}`;
  };
}

/**
 * Collects the stamps below a path. A file that later has the same stamp has not changed. That
 * holds only for an old enough ctime, on some file systems, and after a flush; the reasons are in
 * `freeze/DESIGN.md`.
 */
export async function stampsOf(path: string, signal: AbortSignal): Promise<HashSet> {
  const stamps = new HashSet();
  if (!provesByTime(path)) return stamps;
  const stampOf = stampReader();
  const barrier = await WriteBarrier.open(signal);
  await listTree(path, { isLive: true, signal }, (entry) => {
    const isProof = barrier.include({ id: idOf(entry), ctimeMs: changedAtMs(entry) });
    if (isProof) stamps.add(stampOf(path, entry));
  });
  await barrier.wait(signal);
  await flushAll([path]);
  return stamps;
}

/**
 * Finds the present files that equal the tree's, and those that the tree lacks.
 * @param stamps the stamps of files that are known to be in the tree. Such files are not read.
 */
export async function compareWithTree(
  startHelper: StartHelper,
  areas: readonly Area[],
  stamps: readonly HashSet[],
  signal: AbortSignal,
): Promise<TreeComparison> {
  // A "signature" sums up a file's path, size, time, mode, owner and hard links. Only a file with
  // the same signature on both sides can be unchanged.
  const pathsInTree = new HashSet();
  const signaturesInTree = new HashSet();
  await forEachFile(areas, "from", signal, ({ area, entry }, signature) => {
    pathsInTree.add(area.path + entry.path);
    signaturesInTree.add(signature);
  });

  const unchanged = new Map(areas.map((area) => [area, new HashSet()]));
  // These files have the right signature but no known stamp, so they must be read.
  const unproven = new Map(areas.map((area) => [area, new PathBatches()]));
  const added = new Map<string, AddedFiles>();
  const stampOf = stampReader();
  await forEachFile(areas, "path", signal, (file, signature) => {
    const { area, entry } = file;
    if (!pathsInTree.has(area.path + entry.path)) {
      added.set(area.name, withAddedFile(added.get(area.name), file));
    } else if (signaturesInTree.has(signature)) {
      const stamp = stampOf(area.path, entry);
      if (stamps.some((set) => set.has(stamp))) unchanged.get(area)!.add(entry.path);
      else unproven.get(area)!.add(entry.path);
    }
  });

  for (const [area, paths] of unproven) {
    const onEqual = (path: string) => unchanged.get(area)!.add(path);
    await findEqualFiles(startHelper, { trees: [area.from, area.path], paths, onEqual }, signal);
  }
  return { unchanged, added };
}

/** Counts one more new file. Its name is its path below the volume or folder. */
function withAddedFile(added: AddedFiles | undefined, { area, entry }: AreaFile): AddedFiles {
  const name = (area.inner + textPath(entry.path)).slice(1);
  const names = [...added?.names ?? [], name].sort().slice(0, NAMED_FILES);
  return { count: (added?.count ?? 0) + 1, names };
}

/** Lists the plain files of one side of the comparison, each with its signature. */
export async function forEachFile(
  areas: readonly Area[],
  side: "from" | "path",
  signal: AbortSignal,
  take: (file: AreaFile, signature: string) => void,
): Promise<void> {
  const hardLinks: AreaFile[] = [];
  for (const area of areas) {
    await listTree(area[side], { holes: area.holes, isLive: true, signal }, (entry) => {
      if (entry.type !== "file") return;
      const file = { area, entry };
      // Only a file with several names has an `inode`. Its signature needs all of those names.
      if (entry.inode) hardLinks.push(file);
      else take(file, signatureOf([file]));
    });
  }
  const pace = pacer();
  for (const links of Map.groupBy(hardLinks, (file) => file.entry.inode).values()) {
    const signature = signatureOf(links);
    for (const file of links) take(file, signature);
    await pace();
  }
}

/**
 * The size, time, mode and owner of a file, with all its hard links in the areas. So the links of
 * one file stay or go together. Its links elsewhere do not count.
 */
function signatureOf(links: readonly AreaFile[]): string {
  const facts = links.map(({ area, entry }) => `${area.path} ${factsOf(entry)}`).sort();
  return facts.length === 1 ? facts[0]! : hash("sha1", facts.join("\0"));
}
