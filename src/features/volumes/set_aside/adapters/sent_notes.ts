/**
 * The node's notes of the data that a move has sent. Such data exists elsewhere while it is
 * unchanged. A replacement deletes the note.
 */
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { mountingOf } from "../../disks/adapters/mountings.ts";
import { keyOf, readNote, writeNote } from "../../disks/adapters/own_folder.ts";
import { literal } from "../../disks/adapters/walk.ts";
import { WORK_PATTERNS } from "../../disks/adapters/work_folder_names.ts";

const sentNotePath = (ownFolder: string, name: string): string =>
  `${ownFolder}/sent/${keyOf(ownFolder, name)}`;

/**
 * The file whose mtime is the moment before the data was read for the last time. Its text is the
 * data's mounting at that moment.
 */
const stampPath = (ownFolder: string, name: string): string =>
  `${sentNotePath(ownFolder, name)}@began`;

export interface Sent {
  /** The id of the move, or of the handover. */
  readonly move: string;
  /** The time that names all data that the move sets aside. */
  readonly at: string;
  /**
   * The data's real path when it was sent. It is stored because a symbolic link that led there can
   * be set aside first, as a part of other data.
   */
  readonly path?: string | undefined;
  /** The folder's birth, if the data stays with a project. It tells the folder from another disk's. */
  readonly stayingBirth?: string | undefined;
  /** Set if a last standby copy has sent the data, and no move. */
  readonly isCopied?: boolean;
}

/** Marks the beginning of the last pass, which can miss a later write by a program of the host. */
export async function noteLastPass(ownFolder: string, name: string, path: string): Promise<void> {
  await forgetSent(ownFolder, name);
  writeNote(stampPath(ownFolder, name), mountingOf(path));
}

/** Records that the last pass sends all of the data. */
export const noteSent = (ownFolder: string, name: string, sent: Sent): void =>
  writeNote(sentNotePath(ownFolder, name), sent);

export const lastSent = (ownFolder: string, name: string): Sent | undefined =>
  readNote(sentNotePath(ownFolder, name));

export async function forgetSent(ownFolder: string, name: string): Promise<void> {
  for (const file of [sentNotePath(ownFolder, name), stampPath(ownFolder, name)]) {
    await Deno.remove(file).catch(() => {});
  }
}

/**
 * Says whether anything of the data at `path` has changed since it was sent. The result is
 * `unproven` if no time shows a change, but a power cut can have taken the time of a write.
 */
export async function stateSinceSent(
  ownFolder: string,
  name: string,
  path: string,
): Promise<"unchanged" | "unproven" | "changed"> {
  const stamp = [stampPath(ownFolder, name)].find(exists) ?? sentNotePath(ownFolder, name);
  if (await hasNewerEntry(path, stamp)) return "changed";
  return readNote(stamp) === mountingOf(path) ? "unchanged" : "unproven";
}

/** Whether an entry of the tree has changed after the mtime of `stamp`. True if `find` fails. */
async function hasNewerEntry(path: string, stamp: string): Promise<boolean> {
  const skipWorkFolders = WORK_PATTERNS.flatMap((pattern) => ["-name", pattern, "-prune", "-o"]);
  // A file's ctime also changes when another of its hard links is set aside. So a file with several
  // links counts only if its mtime is newer too.
  const isSingleFile = ["!", "-type", "d", "-links", "1"];
  // The same holds for the top folder, whose ctime changes when it gets a work folder.
  const isInnerFolder = ["-type", "d", "!", "-path", literal(path)];
  const isRealChange = ["(", ...isInnerFolder, "-o", ...isSingleFile, "-o", "-newer", stamp, ")"];
  const args = [path, ...skipWorkFolders, "-cnewer", stamp, ...isRealChange, "-print", "-quit"];
  const { success, stdout } = await new MeasuredCommand("find", { args, stderr: "null" }).output();
  return !success || stdout.length > 0;
}
