/** Reads the kept trees in a node's own folder, in whichever form their makers have stored them. */
import { copyNote, currentCopy, landingOf, removeCopy } from "../../copies/adapters/kept_copies.ts";
import { exists, isEmpty, namesIn } from "../../disks/adapters/folders.ts";
import { contentOf, nameOfKey } from "../../disks/adapters/own_folder.ts";
import type { NodeTree } from "../../jobs/data_calls.model.ts";
import { type Aside, listAside, removeAside } from "../../set_aside/adapters/entries.ts";

/** A kept tree with its files. */
export interface LocalTree {
  readonly facts: NodeTree;
  /** Its folder or single file. Of several pieces, the first that is there. */
  readonly path: string;
  /** Set if the files are in several trees. It has each tree by its path below the data. */
  readonly pieces?: Readonly<Record<string, string>> | undefined;
  remove(): Promise<void>;
}

/** The folder of one volume's data in a store: `incoming` for moves, or `copies` for standby. */
interface StoredData {
  readonly store: string;
  readonly name: string;
  readonly path: string;
}

export const idOf = ({ facts }: LocalTree): string => `${facts.name}@${facts.time}`;

/**
 * Lists the trees by their ids, so the oldest of each name comes first.
 * @param isRunning tells whether a transfer is still writing. Its key is the store and the data's
 * name, such as `copies db`.
 */
export function listLocalTrees(
  ownFolder: string,
  isRunning: (key: string) => boolean = () => false,
): LocalTree[] {
  return [
    ...listAside(ownFolder).map(setAsideTree),
    ...unfinishedTransfers(ownFolder, isRunning),
    ...previousCopies(ownFolder),
  ].sort((a, b) => idOf(a) < idOf(b) ? -1 : 1);
}

/** Undefined for an unfinished transfer too, because nothing can be restored from it. */
export const findLocalTree = (ownFolder: string, id: string): LocalTree | undefined =>
  listLocalTrees(ownFolder).find((tree) => idOf(tree) === id && tree.facts.reason !== "unfinished");

function setAsideTree(aside: Aside): LocalTree {
  const { id, name, kind, until, path, pieces } = aside;
  // Only a known kind proves that the tree's writes exist elsewhere.
  const isKnown = kind === "moved" || kind === "copy" || kind === "checkpoint";
  const facts: NodeTree = {
    name,
    time: id.slice(name.length + 1),
    reason: isKnown ? kind : "replaced",
    ...(until && { until }),
    ...((kind === "changes" || aside.isPartial) && { isPartial: true }),
    ...(aside.put && { putBy: aside.put.stack }),
  };
  return { facts, path, pieces, remove: () => removeAside(aside) };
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

function unfinishedTransfers(ownFolder: string, isRunning: (key: string) => boolean): LocalTree[] {
  const moves = dataInStore(ownFolder, "incoming").filter(({ path }) => !isEmpty(path));
  // An unfinished copy is in the tree `next`. If a complete copy exists, the following transfer
  // replaces that tree anyway.
  const copies = dataInStore(ownFolder, "copies").filter(({ path }) =>
    exists(`${path}/next`) && !currentCopy(path)
  );
  return [...moves, ...copies]
    .filter(({ name, store }) => !isRunning(`${store} ${name}`))
    .map(({ name, path }) => ({
      facts: { name, time: "unfinished", reason: "unfinished", isPartial: true },
      // The folder that holds the received files. For a move, it can be on another disk.
      path: landingOf(path),
      remove: () => removeCopy(path),
    }));
}

function previousCopies(ownFolder: string): LocalTree[] {
  return dataInStore(ownFolder, "copies").flatMap(({ name, path }): LocalTree[] => {
    const tree = `${path}/previous`;
    // The note beside the copies records when each was made.
    const time = copyNote(path).previous?.at;
    if (time === undefined || !exists(tree)) return [];
    return [{
      facts: { name, time, reason: "previous" },
      path: contentOf(tree, name),
      remove: () => removeCopy(tree),
    }];
  });
}

/** The newest standby copies, which are no kept trees. */
export function currentCopies(ownFolder: string): { name: string; path: string }[] {
  return dataInStore(ownFolder, "copies").flatMap(({ name, path: folder }) => {
    const path = currentCopy(folder);
    return path === undefined ? [] : [{ name, path }];
  });
}
