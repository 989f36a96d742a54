/**
 * Keeps track of a replacement's work folders, so that no crash leaves them behind. Its record, a
 * folder in `fleet-volumes/replacing`, lists them and holds the journal.
 */
import { exists, namesIn, removeTree } from "../../disks/adapters/folders.ts";
import { readNote, writeNote } from "../../disks/adapters/own_folder.ts";
import { makeWorkFolder } from "../../disks/adapters/work_folders.ts";

/** The records of all replacements on this node. */
export const recordsIn = (ownFolder: string): string[] =>
  namesIn(`${ownFolder}/replacing`).map((name) => `${ownFolder}/replacing/${name}`);

export const newRecord = (ownFolder: string): string =>
  `${ownFolder}/replacing/${crypto.randomUUID()}`;

/** Creates and returns a work folder. The record lists it first, so no crash leaves it behind. */
export function addWork(record: string, work: string): string {
  noteWork(record, work);
  makeWorkFolder(work);
  return work;
}

/** Lists a temporary file or folder, so that it is deleted with the record. */
export function noteWork(record: string, path: string): void {
  writeNote(`${record}/work`, [...workFoldersOf(record), path]);
}

/** Deletes a record and its work folders, unless a swap still needs them. */
export async function removeRecord(record: string): Promise<void> {
  if (hasJournal(record)) return;
  await removeWorkFolders(record);
  await removeTree(record);
}

export async function removeWorkFolders(record: string): Promise<void> {
  for (const work of workFoldersOf(record)) await removeTree(work);
}

export const hasJournal = (record: string): boolean => exists(`${record}/journal`);

const workFoldersOf = (record: string): string[] => readNote<string[]>(`${record}/work`) ?? [];
