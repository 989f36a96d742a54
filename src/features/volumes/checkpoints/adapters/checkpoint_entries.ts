/**
 * The files of a checkpoint. Each part has an entry in `aside`, whose note says where the copy is
 * and whether it is whole.
 */
import { dirname } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { type AsideNote, removeAside } from "../../set_aside/adapters/entries.ts";
import { exists, namesIn } from "../../disks/adapters/folders.ts";
import { keyOf, readNote, writeNote } from "../../disks/adapters/own_folder.ts";
import { treeOrItsWorkFolder } from "../../disks/adapters/work_folders.ts";

/** The content of an entry's `note.json`. It extends the note of all old data that a node keeps. */
export interface Note extends AsideNote {
  readonly stack: string;
  /** The path of the whole copy: in its entry, or in a work folder on another disk. */
  readonly tree: string;
  /** Set if the file system can clone the data, so that the copy takes no room. */
  readonly clones: boolean;
  /** The volumes and folders that lie inside this data. */
  readonly inner?: readonly string[];
}

/** A folder in `aside`, with its note. */
export interface Entry {
  readonly folder: string;
  readonly note: Note;
}

/** The path of the unfinished copy, the "draft". After its last pass it is renamed to `tree`. */
export const draftOf = ({ tree }: Note): string => `${tree}.part`;
/** This file exists once the checkpoint has replaced the data. */
export const receiptOf = ({ folder }: Entry): string => `${folder}/restored`;
/** This file has the inodes and ctimes of the data's files. They prove that a file is unchanged. */
export const stampsFileOf = ({ folder }: Entry): string => `${folder}/stamps`;
export const isRestored = (entry: Entry): boolean => exists(receiptOf(entry));
/** Whether the copy was marked by {@link markWhole}, and still exists. */
export const isWhole = ({ note }: Entry): boolean => note.parked !== undefined && exists(note.tree);

/** The work folder that holds the copy. For a copy inside its entry, the copy's own path. */
const outermostFolderOf = ({ tree }: Note): string => treeOrItsWorkFolder(tree);

/** The files that reserve room for an undo, on the engine's disk and on the checkpoint's disk. */
export function ballastsOf({ folder, note }: Entry): string[] {
  const isInWorkFolder = outermostFolderOf(note) !== note.tree;
  const parents = isInWorkFolder ? [folder, dirname(note.tree)] : [folder];
  return parents.map((parent) => `${parent}/ballast`);
}

/** The folder of the entry for a volume or folder, from the time `at`. */
export const folderOf = (ownFolder: string, name: string, at: string): string =>
  `${ownFolder}/aside/${keyOf(ownFolder, name)}@${at}`;

/**
 * Reads the checkpoint's entry in a folder. Undefined if the folder is missing, or has another kind
 * of old data, such as the files that a restore has replaced.
 */
export function entryIn(folder: string): Entry | undefined {
  const note = readNote<Note>(`${folder}/note.json`);
  return note?.kind === "checkpoint" ? { folder, note } : undefined;
}

/** All checkpoints on this node, also the unfinished ones. */
export const entriesIn = (ownFolder: string): Entry[] =>
  namesIn(`${ownFolder}/aside`).flatMap((entry) => entryIn(`${ownFolder}/aside/${entry}`) ?? []);

/**
 * Writes the note, and records in it whether the copy is whole and so fit for a restore. The mark
 * is the field `parked`, which tells the code for all old data where an entry's files are. A whole
 * copy has its path there, and any other copy lacks the field.
 */
export function markWhole({ folder, note }: Entry, whole: boolean): void {
  writeNote(`${folder}/note.json`, { ...note, parked: whole ? note.tree : undefined });
}

export function checkpointDeleted(name: string): FleetError {
  return new FleetError("not-found", `the checkpoint of ${dataTitle(name)} was deleted`);
}

/** Deletes the draft, the checkpoint and the entry itself. */
export async function removeEntry(entry: Entry): Promise<void> {
  const { folder, note } = entry;
  // Half-deleted data on another disk must not be offered for a restore.
  const isOnOtherDisk = note.tree !== `${folder}/data`;
  if (isOnOtherDisk) markWhole(entry, false);
  // The paths are the unfinished copy, the whole copy, any work folder around them, and the entry.
  await removeAside({ trees: [draftOf(note), note.tree, outermostFolderOf(note), folder] });
}
