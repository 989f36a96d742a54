/**
 * Separates set-aside standby copies from data that tasks will write to: they share unchanged files
 * by hard links. `shared_files.core.ts` chooses the files.
 */
import { basename, dirname } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { type BytePath, bytePath, isWithin } from "../../disks/adapters/byte_paths.ts";
import { statusOf } from "../../disks/adapters/file_status.ts";
import { setMtime, tryRename } from "../../disks/adapters/path_calls.ts";
import { discardTree, flush, removeTree } from "../../disks/adapters/folders.ts";
import { find, walk } from "../../disks/adapters/walk.ts";
import { keyOf } from "../../disks/adapters/own_folder.ts";
import { roomAt } from "../../disks/adapters/path_facts.ts";
import { amendNote, type Aside, listAside, timeOfAside } from "../../set_aside/adapters/entries.ts";
import { copyPaths } from "../../disks/adapters/copy_at_rest.ts";
import { writeAndFlush } from "../../disks/adapters/written_disks.ts";
import { clonesIn } from "../../disks/adapters/clone_trial.ts";
import { DATABASE_FILE, MAYBE_DATABASE } from "../../inventory/adapters/data_traits.ts";
import {
  distinct,
  type Limits,
  planSeparations,
  separatedEarly,
  type SharedFile,
  type Sharing,
} from "../shared_files.core.ts";
import { currentCopy, type NotedLoss, openLosses } from "./kept_copies.ts";

/** An app waits for the separation. An ordinary disk copies this much in about 20 s. */
const QUICK = { bytes: 1024 ** 3, files: 20_000 };
/** An interrupted early separation keeps the batches that it has finished. */
const BATCH_FILES = 1_000;

interface Request {
  /** The trees that are about to become the data of volumes and folders. */
  readonly trees: readonly string[];
  /** A path in fleet's own folder that nothing else uses. */
  readonly scratch: string;
  /** The losses of this data that have not ended. */
  readonly losses: readonly NotedLoss[];
}

/**
 * Gives the set-aside copies files of their own, and leaves the `trees` as they are.
 * @throws FleetError unavailable if the last good copy of a lost database has no room to stay whole
 */
export async function separateAside(
  ownFolder: string,
  { trees, scratch, losses }: Request,
  signal: AbortSignal,
): Promise<void> {
  const copies = listAside(ownFolder).filter(({ kind }) => kind === "copy");
  if (copies.length === 0) return;
  const isLastGood = (aside: Aside) => precedesLoss(aside, losses);
  // The standby copy, whose note has kept these from the limit on set-aside copies, is used up now.
  for (const aside of copies.filter(isLastGood)) amendNote(aside, { isLastGood: true });
  if (trees.length === 0) return;

  const sharings = await sharingsOf(copies, { trees, losses }, signal);
  if (sharings.length === 0) return;
  const plans = planSeparations(sharings, await limitsIn(ownFolder))
    .map((plan, i) => ({ ...plan, aside: sharings[i]!.aside }));
  for (const { aside, dropped } of plans) {
    const hasLostDatabase = losses.some((loss) =>
      loss.isDatabase && aside.trees.includes(loss.aside)
    );
    if (hasLostDatabase && dropped.length > 0) throw noRoomFor(aside);
  }
  await replaceByCopies(pathsOf(distinct(plans.flatMap(({ copied }) => copied))), scratch, signal);
  for (const { aside, dropped } of plans) await dropFiles(aside, pathsOf(dropped), signal);
  // After a power cut, the links must not be back.
  await flush(ownFolder);
}

/**
 * Separates large set-aside copies from the current copies while no app waits, so that a failover
 * has little left to do.
 */
export async function separateEarly(ownFolder: string, signal: AbortSignal): Promise<void> {
  const scratch = `${ownFolder}/separating`;
  await removeTree(scratch);
  const copies = listAside(ownFolder).filter(({ kind }) => kind === "copy");
  const directories = [...new Set(copies.map(({ name }) => name))]
    .map((name) => `${ownFolder}/copies/${keyOf(ownFolder, name)}`);
  const trees = directories.flatMap((directory) => currentCopy(directory) ?? []);
  if (trees.length === 0) return;
  const losses = directories.flatMap(openLosses);
  const sharings = await sharingsOf(copies, { trees, losses }, signal);
  const files = separatedEarly(sharings, await limitsIn(ownFolder));
  for (let first = 0; first < files.length; first += BATCH_FILES) {
    await replaceByCopies(pathsOf(files.slice(first, first + BATCH_FILES)), scratch, signal);
  }
}

/** The copies that share files with the `trees`: the last good ones first, and then the newest. */
async function sharingsOf(
  copies: readonly Aside[],
  { trees, losses }: Pick<Request, "trees" | "losses">,
  signal: AbortSignal,
): Promise<(Sharing & { aside: Aside })[]> {
  const inodes = await linkedInodes(trees, signal);
  const sharings: (Sharing & { aside: Aside })[] = [];
  for (const aside of copies.toReversed()) {
    const files = await sharedFiles(aside, inodes, signal);
    if (files.length > 0) sharings.push({ aside, files, isLastGood: precedesLoss(aside, losses) });
  }
  return sharings.sort((a, b) => Number(b.isLastGood) - Number(a.isLastGood));
}

/** Whether the copy is of the last moment before one of the losses. */
const precedesLoss = ({ id }: Aside, losses: readonly NotedLoss[]): boolean =>
  losses.some(({ aside }) => id.endsWith(timeOfAside(aside)));

const pathsOf = (files: readonly SharedFile[]): BytePath[] => files.flatMap(({ paths }) => paths);

/** Clones take no room, and their time does not depend on their size. */
async function limitsIn(ownFolder: string): Promise<Limits> {
  if (!await clonesIn(ownFolder)) return { roomBytes: roomAt(ownFolder).usable, quick: QUICK };
  const unlimited = Number.MAX_SAFE_INTEGER;
  return { roomBytes: unlimited, quick: { ...QUICK, bytes: unlimited } };
}

async function linkedInodes(trees: readonly string[], signal: AbortSignal): Promise<Set<string>> {
  const inodes = new Set<string>();
  const options = { only: ["!", "-type", "d", "-links", "+1"], signal };
  checkRead(trees[0]!, await walk(trees.map(bytePath), options, ({ id }) => inodes.add(id)));
  return inodes;
}

/** The plain files of the copy that have one of the `inodes`. No other kind is written in place. */
async function sharedFiles(
  aside: Aside,
  inodes: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<SharedFile[]> {
  const shared = new Map<string, Omit<SharedFile, "isOfDatabase">>();
  const databaseFolders = new Set<BytePath>();
  // A line has the type, device and inode, blocks of 512 bytes, mtime and path.
  const print = ["-printf", "%y %D:%i %b %T@ %p\\0"];
  const errorCount = await find([bytePath(aside.path)], print, signal, (line) => {
    const [type, id = "", blocks, mtime] = line.split(" ", 4);
    const path = line.slice(line.indexOf("/"));
    if (DATABASE_FILE.test(basename(path))) databaseFolders.add(dirname(path));
    if (type !== "f" || !inodes.has(id)) return;
    const paths = [...shared.get(id)?.paths ?? [], path];
    shared.set(id, { id, paths, bytes: 512 * Number(blocks), modifiedAt: Number(mtime) });
  });
  checkRead(aside.path, errorCount === 0);
  const folders = [...databaseFolders];
  const isOfDatabase = (path: BytePath) =>
    MAYBE_DATABASE.test(path.replace(/-(wal|shm|journal)$/, "")) ||
    folders.some((folder) => isWithin(path, folder));
  return [...shared.values()].map((file) => ({
    ...file,
    isOfDatabase: file.paths.some(isOfDatabase),
  }));
}

function checkRead(tree: string, isWhole: boolean): void {
  if (!isWhole) throw new FleetError("unavailable", `${tree} cannot be read: check its disk`);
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
    await writeAndFlush([scratch], () => copyPaths(paths, scratch, signal));
    for (const [folder, files] of Map.groupBy(paths, (path) => dirname(path))) {
      const before = await statusOf(folder);
      for (const path of files) {
        if (!await tryRename(bytePath(scratch) + path, path)) throw notSeparated(scratch);
      }
      if (before) await setMtime(folder, before.mtime);
    }
  } finally {
    await discardTree(scratch);
  }
}

async function dropFiles(
  aside: Aside,
  paths: readonly BytePath[],
  signal: AbortSignal,
): Promise<void> {
  if (paths.length === 0) return;
  // The mark comes first, so that a copy without some files is never restored as a whole one.
  amendNote(aside, { isPartial: true });
  if (await find(paths, ["-delete"], signal, () => {}) > 0) throw notSeparated(aside.path);
}

const notSeparated = (tree: string): FleetError =>
  new FleetError("unavailable", `files in ${tree} could not be changed: check the disk`);
