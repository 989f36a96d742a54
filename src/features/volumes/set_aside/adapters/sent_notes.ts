/**
 * The node's notes of the data that a move has sent. Only data with such a note is set aside, so a
 * replacement deletes the note.
 */
import { keyOf, readNote, writeNote } from "../../disks/adapters/own_folder.ts";

export const sentNotePath = (ownFolder: string, name: string): string =>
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
  writeNote(sentNotePath(ownFolder, name), sent);

export const lastSent = (ownFolder: string, name: string): Sent | undefined =>
  readNote(sentNotePath(ownFolder, name));

export const forgetSent = (ownFolder: string, name: string): Promise<void> =>
  Deno.remove(sentNotePath(ownFolder, name)).catch(() => {});
