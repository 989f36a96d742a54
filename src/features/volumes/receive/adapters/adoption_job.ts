/** Describes the job that adopts received data. */
import { basename } from "node:path";
import { separateAside } from "../../copies/adapters/shared_files.ts";
import { nothingReceived } from "./incoming_stores.ts";
import { exists, firstFolder } from "../../disks/adapters/folders.ts";
import { copyNote, currentCopy, landingOf, openLosses } from "../../copies/adapters/kept_copies.ts";
import { contentOf } from "../../disks/adapters/own_folder.ts";
import { marker, ownOf, type Store } from "./receive_requests.ts";
import type { Replacement } from "../../replace/adapters/replacement_job.ts";
import type { Origin } from "../../replace/adapters/source.ts";
import { treeSource } from "../../replace/adapters/tree_source.ts";
import type { ReplaceRequest } from "../../replace/model/replacement.ts";

/**
 * @param directories by the name of each volume or folder, its directory in `store`
 * @param endCopy removes this node's standby copy of a volume or folder that a move replaces
 */
export function adoptionJob(
  store: Store,
  { at, parts }: Pick<ReplaceRequest, "at" | "parts">,
  directories: ReadonlyMap<string, string>,
  endCopy: (name: string, directory: string) => Promise<void>,
): Replacement {
  // An earlier call may have adopted the data without the leader getting the answer.
  const pending = [...directories].filter(([, directory]) => !exists(marker(directory, "adopted")));
  const pendingDirectories = pending.map(([, directory]) => directory);
  const origins = originsOf(store, pending);
  // The received trees are renamed into place (`isMovable`). Afterwards, the `receipts` mark the
  // data as adopted, and the hidden folders on other disks that held it (`spent`) are deleted.
  return {
    at,
    names: pending.map(([name]) => name),
    source: () => treeSource({ origins, isMovable: true, lacks: nothingReceived }),
    labelsOf: (name) => ({
      ...copyNote(directories.get(name)!).current?.labels,
      ...parts.find((part) => part.name === name)!.labels,
    }),
    receipts: pendingDirectories.map((directory) => ({
      path: marker(directory, "adopted"),
      value: at,
    })),
    spent: pendingDirectories.filter((directory) => landingOf(directory) !== directory).map(
      landingOf,
    ),
    beforeSwap: async (trees, signal) => {
      await separateFromAside(pendingDirectories, trees, signal);
      if (store !== "incoming") return;
      for (const [name, directory] of pending) await endCopy(name, directory);
    },
  };
}

/** Tasks must not write to a file of a set-aside copy. Moved data has links to the copies too. */
async function separateFromAside(
  directories: readonly string[],
  trees: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const [first] = directories;
  if (first === undefined) return;
  const own = ownOf(first);
  const losses = directories.flatMap((directory) =>
    openLosses(`${own}/copies/${basename(directory)}`)
  );
  await separateAside(own, { trees, scratch: `${first}/separating`, losses }, signal);
}

/** Where the received data of each name is. Names without received data are left out. */
function originsOf(store: Store, directories: readonly [string, string][]): Map<string, Origin> {
  const origins = new Map<string, Origin>();
  for (const [name, directory] of directories) {
    const tree = receivedTree(store, directory);
    if (!tree) continue;
    origins.set(name, {
      from: contentOf(tree, name),
      parents: copyNote(directory).current?.parents,
    });
  }
  return origins;
}

/**
 * The tree with the received data in a store's `directory`, if there is one. A move's data is in
 * `next`, inside its landing.
 */
const receivedTree = (store: Store, directory: string): string | undefined =>
  store === "copies" ? currentCopy(directory) : firstFolder(`${landingOf(directory)}/next`);
