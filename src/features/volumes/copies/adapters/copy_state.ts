/**
 * Tells what this node really has of a standby copy. Nothing but a transfer may change a copy, and
 * any other change leaves a new ctime. So a copy is untouched while none of its entries is newer
 * than the stamp of its directory.
 */
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { find } from "../../disks/adapters/walk.ts";
import { copyNote, presentCopy, stampOf } from "./kept_copies.ts";

/** `At` is the time of the copy, and absent if it is gone. Only `examines` can find it changed. */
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
