/**
 * Prepares the landing of a volume or folder: its directory in the own folder, or a work
 * folder on the data's own disk.
 */
import { basename } from "node:path";
import { exists, firstFolder } from "../../disks/adapters/folders.ts";
import { landingOf, removeCopy } from "../../copies/adapters/kept_copies.ts";
import type { LocalData } from "../../inventory/adapters/local_data.ts";
import { writeNote } from "../../disks/adapters/own_folder.ts";
import {
  beginCopy,
  beginMove,
  type FetchAll,
  marker,
  ownOf,
  type Store,
} from "./receive_requests.ts";
import { checkReplaceable } from "../../replace/adapters/read_only_paths.ts";
import { makeWorkFolder, newWorkPath, workParentFor } from "../../disks/adapters/work_folders.ts";
import { below } from "../../disks/adapters/byte_paths.ts";
import type { Replacer } from "../../replace/adapters/replacer.ts";
import type { Stores } from "./incoming_stores.ts";

/** Where one volume or folder arrives. */
export interface NamedLanding {
  /** The volume's name, or the folder's path. */
  readonly name: string;
  /** The folder with the tree `next`. It is not always in fleet's own folder. */
  readonly directory: string;
  /** An older copy of the same data. Unchanged files are hard-linked from it; it never changes. */
  readonly olderCopy: string | undefined;
}

export interface LandingContext {
  readonly stores: Stores;
  readonly replacer: Replacer;
  readonly localData: LocalData;
}

/** Prepares the directory in which one volume or folder arrives. */
export async function prepareLanding(
  context: LandingContext,
  part: FetchAll["parts"][number],
  store: Store,
  signal: AbortSignal,
): Promise<NamedLanding> {
  const { name, continues } = part;
  // Refuse a path now, and not when the tasks have stopped or their node is lost.
  const path = await context.replacer.pathOf(name, signal);
  checkReplaceable(path);
  const directory = await context.stores.directory(store, name, signal);
  // This marker says that the received data was put in place, which is not true of the new data.
  await Deno.remove(marker(directory, "adopted")).catch(() => {});
  // Both calls clear away earlier data that this transfer must not build on.
  if (store === "copies") await beginCopy(directory, part);
  if (store === "incoming") await beginMove(directory, continues);
  const folder = store === "incoming"
    ? await ensureLanding(context, directory, name, path, signal)
    : directory;
  const own = ownOf(directory);
  const standbyCopy = `${own}/copies/${basename(directory)}/current`;
  // `continues` says that this node's standby copy is an older state of the incoming data.
  const olderCopy = continues ? firstFolder(standbyCopy) : undefined;
  return { name, directory: folder, olderCopy };
}

/**
 * Chooses and creates the landing for incoming data. It is on the disk of the data's final
 * `path`, unless a running container would see it there. A transfer that has begun keeps its
 * landing.
 */
async function ensureLanding(
  context: LandingContext,
  directory: string,
  name: string,
  path: string,
  signal: AbortSignal,
): Promise<string> {
  if (exists(`${landingOf(directory)}/next`)) return landingOf(directory);
  // An earlier landing on another disk has no data, so it is removed and the choice is made anew.
  if (landingOf(directory) !== directory) await removeCopy(directory);
  const own = ownOf(directory);
  const data = await context.localData.locate(name, signal);
  // A folder from which renames reach `path`. It lies inside the data if there is no other.
  const onSameDisk = workParentFor(own, path, [path]);
  const isVisibleToContainers = data && below(path, onSameDisk) !== undefined &&
    (await context.localData.users([data], signal)).length > 0;
  if (onSameDisk === own || isVisibleToContainers) {
    return await context.stores.directory("incoming", name, signal);
  }
  // From now on, `landingOf` returns the path in this note.
  writeNote(`${directory}/landing`, newWorkPath(onSameDisk));
  makeWorkFolder(landingOf(directory));
  return landingOf(directory);
}
