/** Lists and deletes a node's leftovers. */
import { type Aside, listAside, removeAside } from "../../set_aside/adapters/entries.ts";
import { exists, isEmpty, namesIn } from "../../disks/adapters/folders.ts";
import { copyNote, currentCopy, landingOf, removeCopy } from "../../copies/adapters/kept_copies.ts";
import { contentOf, nameOfKey } from "../../disks/adapters/own_folder.ts";

/** Data that no task uses: data that was set aside, a previous copy, or an unfinished transfer. */
export type Leftover = Omit<Aside, "kind"> & {
  readonly kind?: Aside["kind"] | "previous" | "unfinished";
};

/** The folder of one volume's data in a store: `incoming` for moves, or `copies` for standby. */
interface StoredData {
  readonly store: string;
  readonly name: string;
  readonly path: string;
}

/**
 * @param isRunning tells whether a transfer is still writing. Its key is the store and the data's
 * name, such as `copies db`.
 */
export function listLeftovers(ownFolder: string, isRunning: (key: string) => boolean): Leftover[] {
  const unfinished = unfinishedTransfers(ownFolder, isRunning);
  return [...listAside(ownFolder), ...unfinished, ...previousCopies(ownFolder)];
}

function dataInStore(ownFolder: string, store: string): StoredData[] {
  // Names with `@` are markers or half-deleted data, and `.draft` is a note that is being written.
  return namesIn(`${ownFolder}/${store}`)
    .filter((key) => !key.includes("@") && key !== ".draft")
    .map((key) => ({
      store,
      name: nameOfKey(ownFolder, key),
      path: `${ownFolder}/${store}/${key}`,
    }));
}

function unfinishedTransfers(ownFolder: string, isRunning: (key: string) => boolean): Leftover[] {
  const moves = dataInStore(ownFolder, "incoming").filter(({ path }) => !isEmpty(path));
  // An unfinished copy is in the tree `next`. If a complete copy exists, the following transfer
  // replaces that tree anyway.
  const copies = dataInStore(ownFolder, "copies").filter(({ path }) =>
    exists(`${path}/next`) && !currentCopy(path)
  );
  return [...moves, ...copies]
    .filter(({ name, store }) => !isRunning(`${store} ${name}`))
    .map(({ name, path }) => ({
      id: `${name}@unfinished`,
      name,
      // The folder that holds the received files. For a move, it can be on another disk.
      path: landingOf(path),
      trees: [path],
      kind: "unfinished",
    }));
}

function previousCopies(ownFolder: string): Leftover[] {
  return dataInStore(ownFolder, "copies").flatMap(({ name, path }): Leftover[] => {
    const tree = `${path}/previous`;
    // The note beside the copies records when each was made.
    const at = copyNote(path).previous?.at;
    if (at === undefined || !exists(tree)) return [];
    return [{
      id: `${name}@${at}`,
      name,
      path: contentOf(tree, name),
      trees: [tree],
      kind: "previous",
    }];
  });
}

/** Deletes a leftover. `trees` has its paths, and only set-aside data has more than one. */
export function removeLeftover({ kind, trees }: Leftover): Promise<void> {
  const isAside = kind !== "unfinished" && kind !== "previous";
  return isAside ? removeAside({ trees }) : removeCopy(trees[0]!);
}
