/**
 * The source's data after a move. The leader can ask for its removal late or twice, so the node
 * sets aside only data that it has sent in that very move, and that has not changed since.
 */
import { isFolder } from "../../../model/task_data.ts";
import { MOVED_KEPT_MS } from "../../../model/volume.ts";
import { replaceData } from "./aside.ts";
import type { LocalVolume } from "./engine_volumes.ts";
import { discardTree } from "./folders.ts";
import { keyOf, readNote, writeNote } from "./own_folder.ts";
import { copyOwner, stage } from "./swap.ts";

const noteOf = (own: string, name: string): string => `${own}/sent/${keyOf(own, name)}`;

/** A move's id, and the time that names all data that the move sets aside. */
export interface Sent {
  readonly move: string;
  readonly at: string;
}

/** Records that a move has sent all of the data. */
export const noteSent = (own: string, name: string, sent: Sent): void =>
  writeNote(noteOf(own, name), sent);

export const lastSent = (own: string, name: string): Sent | undefined =>
  readNote(noteOf(own, name));

export const forgetSent = (own: string, name: string): Promise<void> =>
  Deno.remove(noteOf(own, name)).catch(() => {});

/**
 * Sets the sent data aside until it expires. A volume stays behind empty, and a folder is gone.
 * Returns false if the data has changed, and so stays.
 */
export async function setMovedAside(
  own: string,
  { name, folder: path, labels }: LocalVolume,
  { move, at }: Sent,
  checkUnused: () => Promise<void>,
): Promise<boolean> {
  const args = [path, "-cnewer", noteOf(own, name), "-print", "-quit"];
  const { success, stdout } = await new Deno.Command("find", { args, stderr: "null" }).output();
  if (!success || stdout.length > 0) return false;
  await checkUnused();
  const empty = `${own}/empty/${keyOf(own, name)}`;
  let staged: string | undefined;
  if (!isFolder(name)) {
    await Deno.mkdir(empty, { recursive: true });
    copyOwner(path, empty);
    staged = await stage(empty, path, "empty");
  }
  // A move back to this node may have replaced the data meanwhile.
  const isSame = lastSent(own, name)?.move === move;
  const until = new Date(Date.now() + MOVED_KEPT_MS).toISOString();
  const note = { kind: "moved", until, labels } as const;
  if (isSame) await replaceData(own, { name, at, path, staged, note });
  else if (staged !== undefined) await discardTree(staged);
  await discardTree(empty);
  return isSame;
}
