/**
 * Separates set-aside standby copies from data that tasks will write to: they share unchanged files
 * by hard links, so a write would change both. A set-aside copy gets files of its own if that is
 * quick and there is room. Otherwise it keeps only the files that were lost.
 */
import { dirname } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { type BytePath, bytePath } from "../../disks/adapters/byte_paths.ts";
import { FileCalls } from "../../disks/adapters/file_calls.ts";
import { discardTree, flush, removeTree } from "../../disks/adapters/folders.ts";
import { find, walk } from "../../disks/adapters/walk.ts";
import { roomAt } from "../../disks/adapters/path_facts.ts";
import { type Aside, listAside, markPartial, removeAside } from "./entries.ts";
import { copyPaths } from "../../disks/adapters/copy_paths.ts";

/** An app waits for the separation. An ordinary disk copies this much in a few seconds. */
const MAX_COPIED_BYTES = 256 * 1024 * 1024;
const MAX_COPIED_FILES = 10_000;

/** Data that is still lost. `aside` is the tree of its last good copy. */
interface Loss {
  readonly aside: string;
  readonly isDatabase: boolean;
}

/** The files of a set-aside copy that the new data has too. */
interface Sharing {
  readonly aside: Aside;
  readonly paths: readonly BytePath[];
  readonly bytes: number;
  /** Whether the copy has any file of its own. */
  readonly hasOwnFiles: boolean;
  /** Set for the last good copy of data that is still lost. */
  readonly loss: Loss | undefined;
}

interface Separation {
  /** The trees that are about to become the data of volumes and folders. */
  readonly trees: readonly string[];
  /** A path in fleet's own folder that nothing else uses. */
  readonly scratch: string;
  readonly losses: readonly Loss[];
}

/**
 * Ensures that no set-aside copy shares a file with the `trees`, which it leaves as they are.
 * @throws FleetError unavailable if the last good copy of a database has no room to stay whole
 */
export async function separateAside(
  ownFolder: string,
  { trees, scratch, losses }: Separation,
  signal: AbortSignal,
): Promise<void> {
  const copies = listAside(ownFolder).filter(({ kind }) => kind === "copy");
  if (copies.length === 0 || trees.length === 0) return;
  const inodes = await linkedInodes(trees, signal);
  const sharings: Sharing[] = [];
  for (const aside of copies) {
    const files = await filesOf(aside, inodes, signal);
    const loss = losses.find((loss) => aside.trees.includes(loss.aside));
    if (files.paths.length > 0) sharings.push({ aside, loss, ...files });
  }
  const { copied, dropped } = divide(mostNeededFirst(sharings), roomAt(ownFolder).usable);
  await replaceByCopies(copied.flatMap(({ paths }) => paths), scratch, signal);
  for (const sharing of dropped) await dropSharedFiles(sharing, signal);
  // After a power cut, the links must not be back.
  if (copied.length + dropped.length > 0) await flush(ownFolder);
}

/** The last good copies of databases, then those of other lost data, and then the newest. */
function mostNeededFirst(sharings: readonly Sharing[]): Sharing[] {
  const rank = (sharing: Sharing) => Number(mustStayWhole(sharing)) + Number(!!sharing.loss);
  return sharings.toReversed().sort((a, b) => rank(b) - rank(a));
}

/** A database's files are of use only together. */
const mustStayWhole = ({ loss }: Sharing): boolean => loss?.isDatabase ?? false;

async function linkedInodes(trees: readonly string[], signal: AbortSignal): Promise<Set<string>> {
  const inodes = new Set<string>();
  const options = { only: ["!", "-type", "d", "-links", "+1"], signal };
  checkRead(trees[0]!, await walk(trees.map(bytePath), options, ({ id }) => inodes.add(id)));
  return inodes;
}

async function filesOf(
  aside: Aside,
  inodes: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<Omit<Sharing, "aside" | "loss">> {
  const paths: BytePath[] = [];
  let bytes = 0;
  let hasOwnFiles = false;
  const options = { only: ["!", "-type", "d"], signal };
  const isWhole = await walk([bytePath(aside.path)], options, ({ id, path, diskBytes }) => {
    if (inodes.has(id)) {
      paths.push(path);
      bytes += diskBytes;
    } else {
      hasOwnFiles = true;
    }
  });
  checkRead(aside.path, isWhole);
  return { paths, bytes, hasOwnFiles };
}

function checkRead(tree: string, isWhole: boolean): void {
  if (!isWhole) throw new FleetError("unavailable", `${tree} cannot be read: check its disk`);
}

/** Chooses the copies that stay whole, in their order, as far as the limits and the room allow. */
function divide(
  sharings: readonly Sharing[],
  usableBytes: number,
): { copied: Sharing[]; dropped: Sharing[] } {
  const copied: Sharing[] = [];
  const dropped: Sharing[] = [];
  let bytes = 0;
  let files = 0;
  for (const sharing of sharings) {
    const { aside, paths } = sharing;
    const fits = bytes + sharing.bytes <= usableBytes;
    const isQuick = bytes + sharing.bytes <= MAX_COPIED_BYTES &&
      files + paths.length <= MAX_COPIED_FILES;
    if (mustStayWhole(sharing) && !fits) throw noRoomFor(aside);
    if (mustStayWhole(sharing) || (fits && isQuick && !aside.isPartial)) {
      copied.push(sharing);
      bytes += sharing.bytes;
      files += paths.length;
    } else {
      dropped.push(sharing);
    }
  }
  return { copied, dropped };
}

const noRoomFor = ({ id }: Aside): FleetError =>
  new FleetError(
    "unavailable",
    `this node has no room to keep ${id}, the last good copy of a database, beside the newer data: ` +
      `make room, or delete that copy with fleet volume prune ${id}`,
  );

/** Each path always has its whole content, also after a power cut. */
async function replaceByCopies(
  paths: readonly BytePath[],
  scratch: string,
  signal: AbortSignal,
): Promise<void> {
  if (paths.length === 0) return;
  await removeTree(scratch);
  await Deno.mkdir(scratch, { recursive: true, mode: 0o700 });
  try {
    await copyPaths(paths, scratch, signal);
    await flush(scratch);
    using calls = new FileCalls();
    for (const [folder, files] of Map.groupBy(paths, (path) => dirname(path))) {
      const before = await calls.status(folder);
      for (const path of files) {
        if (!await calls.rename(bytePath(scratch) + path, path)) throw notSeparated(scratch);
      }
      if (before) await calls.setMtime(folder, before.mtime);
    }
  } finally {
    await discardTree(scratch);
  }
}

async function dropSharedFiles(sharing: Sharing, signal: AbortSignal): Promise<void> {
  const { aside, paths, hasOwnFiles } = sharing;
  if (!hasOwnFiles) return await removeAside(aside);
  // The mark comes first, so that a copy without some files is never restored as a whole one.
  markPartial(aside);
  if (await find(paths, ["-delete"], signal, () => {}) > 0) throw notSeparated(aside.path);
}

const notSeparated = (tree: string): FleetError =>
  new FleetError("unavailable", `files in ${tree} could not be changed: check the disk`);
