/**
 * Finishes the swaps that an agent of 0.3.0 or older has begun, and deletes the copies that it has
 * staged. Those versions kept a journal file for each folder, and renamed the whole folder unless
 * it was a mount point.
 */
import { basename, dirname } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import {
  exists,
  flush,
  LOST_AND_FOUND,
  namesIn,
  removeTree,
} from "../../disks/adapters/folders.ts";
import { readNote, writeNote } from "../../disks/adapters/own_folder.ts";
import { foldersOf } from "./entries.ts";
import { HashSet } from "./hash_set.ts";
import type { Receipt } from "./journal.ts";
import { isMountPoint } from "../../disks/adapters/path_facts.ts";
import { moveIn, moveOut } from "./swap_entries.ts";

interface OldJournal {
  /** The folder to replace. */
  readonly path: string;
  /** The tree with the new data. Without it, the old data is only set aside. */
  readonly staged?: string;
  /** Where the old data goes. */
  readonly parked: string;
  /** A file to write once the swap is on the disk. */
  readonly receipt?: Receipt;
  readonly isMountPoint: boolean;
  /** Set once the old files have left a mount point. */
  readonly isCleared?: boolean;
}

const VOLUME_FOLDER = /\/volumes\/([^/]+)\/_data$/;

/** The folder that a journal replaces, and the volume's name if the folder belongs to a volume. */
export function namesOfOldJournal(file: string): string[] {
  const path = readNote<OldJournal>(file)?.path;
  if (path === undefined) return [];
  const volume = VOLUME_FOLDER.exec(path)?.[1];
  return volume === undefined ? [path] : [path, volume];
}

/** Deletes the staged copies for a folder. Call it only while no journal of it is unfinished. */
export async function removeOldStaging(path: string): Promise<void> {
  // Those versions staged beside the folder under this name, or inside it if it is a mount point.
  const prefix = `.${basename(path).slice(0, 50)}.fleet-new-`;
  const stagedBeside = namesIn(dirname(path)).filter((name) => name.startsWith(prefix));
  for (const name of stagedBeside) await removeTree(`${dirname(path)}/${name}`);
  if (isMountPoint(path)) await removeTree(`${path}/.fleet-new`);
}

/**
 * Takes the remaining steps of the journal in `file`, and then deletes it.
 * @throws FleetError unavailable if the disk is not mounted; the journal then stays
 */
export async function finishOldJournal(file: string): Promise<void> {
  const journal = readNote<OldJournal>(file)!;
  const { path, staged, receipt } = journal;
  // The staged tree disappears with the last step of the swap.
  const needsSwap = staged === undefined || exists(staged);
  if (isDiskMissing(journal, needsSwap)) {
    throw new FleetError("unavailable", `the new data of ${path} is missing: mount its disk`);
  }
  if (needsSwap) {
    if (journal.isMountPoint) await swapContents(file, journal);
    else swapFolder(journal);
  }
  await flush(journal.isMountPoint ? path : dirname(path));
  if (receipt) writeNote(receipt.path, receipt.value);
  Deno.removeSync(file);
  await flush(dirname(file));
}

function isDiskMissing(journal: OldJournal, needsSwap: boolean): boolean {
  if (journal.isMountPoint) return !isMountPoint(journal.path);
  // After a finished swap, the folder exists. If it is gone with the staged tree, so is their disk.
  return !needsSwap && !exists(journal.path);
}

function swapFolder({ path, staged, parked }: OldJournal): void {
  if (exists(path) && !exists(parked)) Deno.renameSync(path, parked);
  if (staged !== undefined) Deno.renameSync(staged, path);
}

/** A mount point cannot be renamed, so its entries are. */
async function swapContents(file: string, journal: OldJournal): Promise<void> {
  if (!journal.isCleared) {
    await clearMountPoint(journal);
    writeNote(file, { ...journal, isCleared: true });
  }
  await fillMountPoint(journal);
}

/** The files to swap in a mount point. The file system's own `lost+found` stays as it is. */
const treeAt = (path: string) => ({ path, holes: [`/${LOST_AND_FOUND}`] });

/** Moves all old files to the folder `parked`, and removes the emptied folders. */
async function clearMountPoint({ path, parked }: OldJournal): Promise<void> {
  const tree = treeAt(path);
  const folders = await foldersOf(path, tree);
  const noFileStays = new HashSet();
  await moveOut(tree, noFileStays, { path: parked, folders });
  // Without a staged tree, `moveIn` only removes the folders that it is not given.
  const onlyTopFolder = { "": folders[""]! };
  await moveIn(tree, undefined, onlyTopFolder);
  await flush(path);
}

/** Moves the staged files in, and deletes the rest of the staged tree. */
async function fillMountPoint({ path, staged }: OldJournal): Promise<void> {
  const tree = treeAt(path);
  // `moveIn` removes the folders that it is not given. An interrupted attempt may have moved some
  // new folders in already, so the present ones count too.
  const arrivedFolders = await foldersOf(path, tree);
  const stagedFolders = await foldersOf(staged ?? path, tree);
  await moveIn(tree, staged, { ...arrivedFolders, ...stagedFolders });
  if (staged !== undefined) await removeTree(staged);
}
