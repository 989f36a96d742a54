/** Describes the job that adopts received data. */
import { basename } from "node:path";
import { separateAside } from "../../set_aside/adapters/shared_files.ts";
import { nothingReceived } from "./incoming_stores.ts";
import { exists, firstFolder } from "../../disks/adapters/folders.ts";
import { copyNote, currentCopy, landingOf, openLosses } from "../../copies/adapters/kept_copies.ts";
import { contentOf, readNote } from "../../disks/adapters/own_folder.ts";
import { marker, ownOf, type Store } from "./receive_requests.ts";
import type { Replacement } from "../../replace/adapters/replacement_job.ts";
import type { Origin } from "../../replace/adapters/source.ts";
import { treeSource } from "../../replace/adapters/tree_source.ts";
import type { ReplaceRequest } from "../../replace/model/replacement.ts";

/**
 * @param places by the name of each volume or folder, its directory in `store`
 * @param endCopy removes this node's standby copy of a volume or folder that a move replaces
 */
export function adoptionJob(
  store: Store,
  { at, parts }: Pick<ReplaceRequest, "at" | "parts">,
  places: ReadonlyMap<string, string>,
  endCopy: (name: string, place: string) => Promise<void>,
): Replacement {
  // An earlier call may have adopted the data without the leader getting the answer.
  const pending = [...places].filter(([, place]) => awaitsAdoption(store, place));
  const pendingPlaces = pending.map(([, place]) => place);
  const origins = originsOf(store, pending);
  // The received trees are renamed into place (`isMovable`). Afterwards, the `receipts` mark the
  // data as adopted, and the hidden folders on other disks that held it (`spent`) are deleted.
  return {
    at,
    names: pending.map(([name]) => name),
    source: () => treeSource({ origins, isMovable: true, lacks: nothingReceived }),
    labelsOf: (name) => ({
      ...copyNote(places.get(name)!).current?.labels,
      ...parts.find((part) => part.name === name)!.labels,
    }),
    receipts: pendingPlaces.map((place) => ({ path: marker(place, "adopted"), value: at })),
    spent: pendingPlaces.filter((place) => landingOf(place) !== place).map(landingOf),
    beforeSwap: async (trees, signal) => {
      await separateFromAside(pendingPlaces, trees, signal);
      if (store !== "incoming") return;
      for (const [name, place] of pending) await endCopy(name, place);
    },
  };
}

/** Tasks must not write to a file of a set-aside copy. Moved data has links to the copies too. */
async function separateFromAside(
  places: readonly string[],
  trees: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const [first] = places;
  if (first === undefined) return;
  const own = ownOf(first);
  const losses = places.flatMap((place) => openLosses(`${own}/copies/${basename(place)}`));
  await separateAside(own, { trees, scratch: `${first}/separating`, losses }, signal);
}

/**
 * Whether the data must still be put in place. An adoption leaves a receipt file with its time. An
 * empty receipt, as older agents wrote it, counts only if the received data is gone too.
 */
function awaitsAdoption(store: Store, place: string): boolean {
  const receipt = marker(place, "adopted");
  if (!exists(receipt)) return true;
  return !!receivedTree(store, place) && readNote(receipt) === undefined;
}

/** Where the received data of each name is. Names without received data are left out. */
function originsOf(store: Store, places: readonly [string, string][]): Map<string, Origin> {
  const origins = new Map<string, Origin>();
  for (const [name, place] of places) {
    const tree = receivedTree(store, place);
    if (!tree) continue;
    origins.set(name, { from: contentOf(tree, name), parents: copyNote(place).current?.parents });
  }
  return origins;
}

/**
 * The tree with the received data in a store's directory `place`, if there is one. A move's data is
 * in `next`, inside its "landing": the place itself, or a hidden folder on the data's own disk.
 */
const receivedTree = (store: Store, place: string): string | undefined =>
  store === "copies" ? currentCopy(place) : firstFolder(`${landingOf(place)}/next`);
