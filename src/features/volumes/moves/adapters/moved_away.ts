/**
 * Sets aside the old data on the source node after a move: the data leaves its path, and is kept
 * until it expires. The leader can ask for this late or twice. So the node keeps a note (a small
 * file) of each move in fleet's own folder, and sets aside only data that this very move has sent
 * and that is unchanged.
 */
import { MOVED_KEPT_MS } from "@/src/model/data/volume.ts";
import type { LocalVolume } from "../../inventory/adapters/engine_volumes.ts";
import { FleetError } from "@/src/base/errors.ts";
import { keyOf, readNote, writeNote } from "../../disks/adapters/own_folder.ts";
import type { Swaps } from "../../replace/adapters/swaps.ts";
import { WORK_PATTERNS } from "../../disks/adapters/work_folder_names.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";

const notePath = (ownFolder: string, name: string): string =>
  `${ownFolder}/sent/${keyOf(ownFolder, name)}`;

/** A move's id, and the time that names all data that the move sets aside. */
export interface Sent {
  readonly move: string;
  readonly at: string;
  /**
   * The data's real path when it was sent. It is stored because a symbolic link that led there can
   * be set aside first, as a part of other data.
   */
  readonly path?: string | undefined;
}

/** Records that a move has sent all of the data. */
export const noteSent = (ownFolder: string, name: string, sent: Sent): void =>
  writeNote(notePath(ownFolder, name), sent);

export const lastSent = (ownFolder: string, name: string): Sent | undefined =>
  readNote(notePath(ownFolder, name));

export const forgetSent = (ownFolder: string, name: string): Promise<void> =>
  Deno.remove(notePath(ownFolder, name)).catch(() => {});

/**
 * Sets the sent data aside until it expires. Its folder stays behind empty.
 * Returns false if the data has changed, and so stays.
 */
export async function setMovedAside(
  swaps: Swaps,
  { name, folder: path, labels }: LocalVolume,
  { move, at }: Sent,
  { checkUnused, signal }: { checkUnused: () => Promise<void>; signal: AbortSignal },
): Promise<boolean> {
  const ownFolder = await swaps.ownFolderAfterRecovery(signal);
  if (await hasChanged(path, notePath(ownFolder, name))) return false;
  // `setAside` runs this check before it takes the data away.
  const check = async () => {
    await checkUnused();
    if (lastSent(ownFolder, name)?.move !== move) {
      throw new FleetError("conflict", "the data has moved back");
    }
  };
  await swaps.setAside({ name, path, at, note: { ...movedNote(), labels }, check }, signal);
  return true;
}

/** The reason and the expiry that are stored with the set-aside data. */
export const movedNote = (): { kind: "moved"; until: string } => (
  { kind: "moved", until: new Date(Date.now() + MOVED_KEPT_MS).toISOString() }
);

/** Whether anything below `path` has changed since `note` was written. True if `find` fails. */
async function hasChanged(path: string, note: string): Promise<boolean> {
  const skipWorkFolders = WORK_PATTERNS.flatMap((pattern) => ["-name", pattern, "-prune", "-o"]);
  // A file's ctime also changes when another of its hard links is set aside. So a file with several
  // links counts only if its mtime is newer too.
  const isRealChange = ["(", "-type", "d", "-o", "-links", "1", "-o", "-newer", note, ")"];
  const args = [path, ...skipWorkFolders, "-cnewer", note, ...isRealChange, "-print", "-quit"];
  const { success, stdout } = await new MeasuredCommand("find", { args, stderr: "null" }).output();
  return !success || stdout.length > 0;
}
