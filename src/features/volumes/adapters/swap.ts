/**
 * Replaces the data at a path by renames. Slow work, such as a copy to another file system, happens
 * before or after the renames. A journal lets the next agent finish renames that were interrupted.
 */
import { basename, dirname } from "node:path";
import { FleetError } from "../../../base/errors.ts";
import { makeOpenFolders } from "../../../adapters/host/open_folders.ts";
import { syncDirectory } from "../../../adapters/host/replace_file.ts";
import {
  copyTree,
  exists,
  flush,
  isEmpty,
  LOST_AND_FOUND,
  namesIn,
  removeTree,
} from "./folders.ts";
import { mountOf, mountsInside, readMounts } from "./mounts.ts";
import { keyOf, notesIn, readNote, writeNote } from "./own_folder.ts";
import type { Faults } from "../../../base/faults.ts";

/** Subfolders of a mount point, which exist only during a swap. */
const [NEW, OLD] = [".fleet-new", ".fleet-old"];

export interface Swap {
  /** The folder or file that containers use. */
  readonly path: string;
  /** The new data, from {@link stage}. Without it, the old data is only taken away. */
  readonly staged?: string | undefined;
  /** Where the old data goes, from {@link parkingFor}. */
  readonly parked: string;
  /** A note to write when the new data is in place. */
  readonly receipt?: { readonly path: string; readonly value: unknown };
}

interface Journal extends Swap {
  readonly isMountPoint: boolean;
  /** Set once a mount point has none of its old entries any more. */
  readonly isCleared?: boolean;
}

export const isMountPoint = (path: string): boolean => mountOf(readMounts(), path).path === path;

/** Whether a rename can move an entry from one of these folders to the other. */
function canRename(a: string, b: string): boolean {
  const mounts = readMounts();
  const [first, second] = [a, b].map((folder) =>
    `${mountOf(mounts, Deno.realPathSync(folder)).path} ${Deno.statSync(folder).dev}`
  );
  return first === second;
}

/** A hidden name beside `path`. */
const beside = (path: string, ending: string): string =>
  `${dirname(path)}/.${basename(path).slice(0, 50)}.fleet-${ending}`;

/** @throws FleetError invalid if a rename would carry a mount away, or cannot work */
export function checkReplaceable(path: string): void {
  const isFile = exists(path) && !Deno.lstatSync(path).isDirectory;
  const mount = isFile && isMountPoint(path) ? path : mountsInside(readMounts(), path)[0]?.path;
  if (mount === undefined) return;
  throw new FleetError("invalid", `${path} cannot be replaced: unmount ${mount} first`);
}

/** Returns a path from which a rename puts `data` in place. Copies the data there if necessary. */
export async function stage(data: string, path: string, id: string): Promise<string> {
  await makeOpenFolders(dirname(path));
  const isMounted = isMountPoint(path);
  if (isMounted && !Deno.lstatSync(data).isDirectory) {
    throw new FleetError("invalid", `${path} is a mount point, but its data is a single file`);
  }
  if (!isMounted && canRename(dirname(data), dirname(path))) return data;
  const staged = isMounted ? `${path}/${NEW}` : beside(path, `new-${id}`);
  await copyTree(data, staged);
  await flush(staged);
  return staged;
}

/** Returns a path to which a rename takes the data at `path`: `wanted`, if that is possible. */
export function parkingFor(path: string, wanted: string, id: string): string {
  if (isMountPoint(path)) return `${path}/${OLD}`;
  return canRename(dirname(path), dirname(wanted)) ? wanted : beside(path, `aside-${id}`);
}

/** Does the renames without yielding, so that no other request sees half of them. */
export function swap(own: string, plan: Swap): void {
  const file = `${own}/swaps/${keyOf(own, plan.path)}`;
  const journal = { ...plan, isMountPoint: isMountPoint(plan.path) };
  writeNote(file, journal);
  try {
    finish(file, journal);
  } catch (error) {
    // If nothing was renamed, tasks can go on with the old data, and the swap must never resume.
    if (isEmpty(plan.parked) && exists(plan.staged ?? plan.path)) Deno.removeSync(file);
    throw error;
  }
}

/** Finishes the swaps that a kill or a power cut has interrupted. */
export function finishSwaps(own: string, faults?: Faults): void {
  faults?.end("swap-unfinished");
  for (const file of notesIn(`${own}/swaps`)) {
    const journal = readNote<Journal>(file)!;
    try {
      // The disk may not be mounted yet.
      if (!journal.isMountPoint || isMountPoint(journal.path)) finish(file, journal);
    } catch (error) {
      // The journal stays for the next attempt. One broken disk must not block all other data.
      faults?.note("swap-unfinished", error);
    }
  }
}

function finish(file: string, journal: Journal): void {
  const { path, staged, parked, receipt } = journal;
  if (journal.isMountPoint) swapEntries(file, journal);
  else if (staged === undefined || exists(staged)) {
    if (exists(path) && !exists(parked)) Deno.renameSync(path, parked);
    if (staged !== undefined) Deno.renameSync(staged, path);
  } else if (!exists(path)) {
    throw new FleetError("unavailable", `the new data of ${path} is missing: mount its disk`);
  }
  syncDirectory(journal.isMountPoint ? path : dirname(path));
  if (receipt) writeNote(receipt.path, receipt.value);
  Deno.removeSync(file);
  syncDirectory(dirname(file));
}

/** A mount point cannot be renamed, so its entries are. */
function swapEntries(file: string, journal: Journal): void {
  const { path, staged, parked } = journal;
  const entries = (folder: string) =>
    namesIn(folder).filter((name) => ![NEW, OLD, LOST_AND_FOUND].includes(name));
  if (!journal.isCleared) {
    Deno.mkdirSync(parked, { recursive: true });
    copyOwner(path, parked);
    for (const name of entries(path)) Deno.renameSync(`${path}/${name}`, `${parked}/${name}`);
    syncDirectory(path);
    writeNote(file, { ...journal, isCleared: true });
  }
  if (staged === undefined || !exists(staged)) return;
  copyOwner(staged, path);
  for (const name of entries(staged)) Deno.renameSync(`${staged}/${name}`, `${path}/${name}`);
  Deno.removeSync(staged, { recursive: true });
}

/** Gives a folder the owner and the mode of another. */
export function copyOwner(from: string, to: string): void {
  const { uid, gid, mode } = Deno.statSync(from);
  Deno.chownSync(to, uid, gid);
  Deno.chmodSync(to, mode! & 0o7777);
}

/** Moves old data out of a mount point, where containers would see it. */
export async function unpark(parked: string, wanted: string): Promise<void> {
  if (basename(parked) !== OLD || !exists(parked)) return;
  if (!exists(wanted)) {
    await copyTree(parked, `${wanted}.part`);
    await flush(dirname(wanted));
    await Deno.rename(`${wanted}.part`, wanted);
    syncDirectory(dirname(wanted));
  }
  await removeTree(parked);
}
