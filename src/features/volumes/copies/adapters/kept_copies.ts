/**
 * Reads and removes this node's standby copies. Each has a directory in the own folder,
 * with the trees `current`, `previous` (which shares unchanged files with `current`) and `next` (a
 * copy that is arriving).
 */
import type { CopyLoss, CopyLosses } from "@/src/model/data/data_loss.ts";
import { newAside, timeOfAside } from "../../set_aside/adapters/entries.ts";
import { exists, firstFolder, isEmpty, removeTree } from "../../disks/adapters/folders.ts";
import { readNote } from "../../disks/adapters/own_folder.ts";
import type { Parent } from "../../disks/adapters/parents.ts";
import type { LowMark } from "../copy_losses.core.ts";
import type { Content } from "../../content/content.model.ts";
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import { find } from "../../disks/adapters/walk.ts";

/** What the source node reported about its data at the moment of a copy. */
export interface CopyFacts extends Content {
  readonly at?: string;
  /** The id of the source node. Creation times of folders on different nodes cannot be compared. */
  readonly from?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly parents?: readonly Parent[];
  /** Names the state in which a patch has left the tree. The source's index has the same name. */
  readonly token?: string;
}

/** A loss of data between two copies. */
export interface NotedLoss {
  readonly kind: CopyLoss["Kind"];
  /** The data in the last copy before the loss. */
  readonly good: Content;
  readonly isDatabase: boolean;
  /** The tree of the good copy, which was set aside. */
  readonly aside: string;
}

/** The content of `note.json` in a directory. */
export interface CopyNote {
  readonly current?: CopyFacts | undefined;
  readonly previous?: CopyFacts | undefined;
  /** The losses after which the data has not come back, oldest first. */
  readonly losses?: readonly NotedLoss[];
  readonly low?: LowMark;
}

export const copyNote = (directory: string): CopyNote => readNote(`${directory}/note.json`) ?? {};

/**
 * The noted losses whose good copies nobody has pruned. So the limit of those copies bounds them.
 */
export const openLosses = (directory: string): NotedLoss[] =>
  (copyNote(directory).losses ?? []).filter(({ aside }) => exists(aside));

/** The oldest open loss of each copy that has one. The later good copies lack its data too. */
export function lossesOf(copies: readonly { name: string; directory: string }[]): CopyLosses {
  return copies.flatMap(({ name, directory }) => {
    const [loss] = openLosses(directory);
    return loss ? [{ Name: name, Kind: loss.kind, GoodAt: timeOfAside(loss.aside) }] : [];
  });
}

/**
 * The folder that holds the tree `next` of a move. It is the directory itself, unless the file
 * `landing` there names a hidden work folder on the disk for which the data is meant.
 */
export const landingOf = (directory: string): string =>
  readNote(`${directory}/landing`) ?? directory;

/** The tree of the current copy, or undefined if there is no copy. */
export const currentCopy = (directory: string): string | undefined =>
  firstFolder(`${directory}/current`);

/** Like {@link currentCopy}, but undefined too if somebody has deleted all files of the copy. */
export function presentCopy(directory: string): string | undefined {
  const copy = currentCopy(directory);
  const isEmptied = copy !== undefined && !!copyNote(directory).current?.files && isEmpty(copy);
  return isEmptied ? undefined : copy;
}

/** The file whose mtime is the end of fleet's last work on the current copy. */
export const stampOf = (directory: string): string => `${directory}/kept`;

/** Sets the current copy aside, and deletes the other trees of its directory. */
export async function setCopyAside(own: string, name: string, directory: string): Promise<void> {
  const copy = presentCopy(directory);
  const { at = new Date().toISOString(), labels = {} } = copyNote(directory).current ?? {};
  // The other trees share files with the copy, and must never become a volume's data.
  await removeTree(`${directory}/next`);
  if (copy !== undefined) await Deno.rename(copy, newAside(own, name, at, { labels }));
  await removeCopy(directory);
}

/**
 * Deletes a directory with all its trees. The rename ensures that a half-deleted copy is never
 * used.
 */
export async function removeCopy(directory: string): Promise<void> {
  const doomed = `${directory}@deleted`;
  const clear = async () => {
    for (const tree of new Set([landingOf(doomed), doomed])) {
      if (exists(tree)) await removeTree(tree);
    }
  };
  // An interrupted removal can have left data under that name.
  await clear();
  if (exists(directory)) await Deno.rename(directory, doomed);
  await clear();
}

/**
 * Tells what this node really has of a standby copy. Nothing but a transfer may change a copy, and
 * any other change leaves a new ctime. So a copy is untouched while none of its entries is newer
 * than the stamp of its directory. `At` is the time of the copy, and absent if it is gone. Only
 * `examines` can find it changed.
 */
export async function copyState(
  directory: string,
  examines: boolean,
  signal: AbortSignal,
): Promise<{ At?: string; IsChanged?: true }> {
  const tree = presentCopy(directory);
  if (tree === undefined) return {};
  // A copy whose note is lost still has its files, and a real copy writes the note again.
  const At = copyNote(directory).current?.at ?? "";
  const isChanged = examines && await hasChangedSince(tree, stampOf(directory), signal);
  return isChanged ? { At, IsChanged: true } : { At };
}

/** A copy without a stamp, or with a folder that cannot be read, counts as changed. */
async function hasChangedSince(tree: string, stamp: string, signal: AbortSignal): Promise<boolean> {
  if (!exists(stamp)) return true;
  let isFound = false;
  const firstNewer = ["-cnewer", stamp, "-print0", "-quit"];
  const errorCount = await find([bytePath(tree)], firstNewer, signal, () => isFound = true);
  return isFound || errorCount > 0;
}
