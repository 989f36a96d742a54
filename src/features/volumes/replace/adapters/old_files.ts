/**
 * Converts what earlier releases have left in a node's own folder, so that all other code knows one
 * form. Each step can be repeated, and touches nothing that this release writes.
 */
import { discardTree, exists, namesIn } from "../../disks/adapters/folders.ts";
import { notesIn, readNote, writeNote } from "../../disks/adapters/own_folder.ts";
import { landingOf } from "../../copies/adapters/kept_copies.ts";
import { finishOldJournal, namesOfOldJournal } from "./old_files_journals.ts";

/** Data that must not be used, because a swap of it could not be finished. */
export interface Unconverted {
  readonly names: readonly string[];
  readonly error: unknown;
}

/** Returns what is left for another attempt, as when a disk is not mounted yet. */
export async function convertOldFiles(ownFolder: string): Promise<Unconverted[]> {
  const left: Unconverted[] = [];
  // The journals come first, because they write markers.
  for (const file of notesIn(`${ownFolder}/swaps`)) {
    await finishOldJournal(file).catch((error) => {
      left.push({ names: namesOfOldJournal(file), error });
    });
  }
  for (const store of [`${ownFolder}/incoming`, `${ownFolder}/copies`]) {
    for (const path of pathsIn(store)) renameMarker(path);
    for (const path of pathsIn(store).filter(isDirectory)) await convertTrees(path);
    for (const path of pathsIn(store)) convertReceipt(path);
  }
  return left;
}

const pathsIn = (folder: string): string[] => namesIn(folder).map((name) => `${folder}/${name}`);

/** A transfer can delete an entry at any time. */
function isDirectory(path: string): boolean {
  try {
    return Deno.lstatSync(path).isDirectory;
  } catch {
    return false;
  }
}

/** 0.1.0 put a dot before a marker's kind, which a volume's name can have too. */
function renameMarker(path: string): void {
  const renamed = path.replace(/\.(adopted|separate)$/, "@$1");
  if (renamed !== path && !isDirectory(path)) Deno.renameSync(path, renamed);
}

/**
 * 0.1.0 renamed a standby copy to `old` while it replaced it. Up to 0.7.0, rsync moved a tree to
 * `before` while it built that tree anew.
 */
async function convertTrees(directory: string): Promise<void> {
  if (exists(`${directory}/old`) && !exists(`${directory}/current`)) {
    Deno.renameSync(`${directory}/old`, `${directory}/current`);
  }
  for (const tree of [`${directory}/old`, `${directory}/before`].filter(exists)) {
    await discardTree(tree);
  }
}

/** 0.1.0 wrote an empty receipt. It counted only if the received data was gone too. */
function convertReceipt(path: string): void {
  const directory = /^(.*)@adopted$/s.exec(path)?.[1];
  if (directory === undefined || !exists(path) || readNote(path) !== undefined) return;
  const isWaiting = [`${directory}/current`, `${landingOf(directory)}/next`].some(exists);
  if (isWaiting) Deno.removeSync(path);
  else writeNote(path, "");
}
