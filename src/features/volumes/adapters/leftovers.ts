import { listAside, removeAside } from "./aside.ts";
import type { Aside } from "./aside.ts";
import { exists, isEmpty, namesIn } from "./folders.ts";
import { copyNote, currentCopy, removeCopy } from "./kept_copies.ts";
import { contentOf, nameOfKey } from "./own_folder.ts";

/** Data that no task uses: data that was set aside, a previous copy, or an unfinished transfer. */
export type Leftover = Omit<Aside, "kind"> & {
  readonly kind?: Aside["kind"] | "previous" | "unfinished";
};

/** `isRunning` says whether a transfer into `STORE NAME` is at work, and so is no leftover. */
export function listLeftovers(own: string, isRunning: (key: string) => boolean): Leftover[] {
  const placesOf = (store: string) =>
    namesIn(`${own}/${store}`).filter((key) => !key.includes("@") && key !== ".draft")
      .map((key) => ({ name: nameOfKey(own, key), path: `${own}/${store}/${key}`, store }));
  const unfinished = [
    ...placesOf("incoming").filter(({ path }) => !isEmpty(path)),
    // If a complete copy exists, the next transfer replaces the unfinished data anyway.
    ...placesOf("copies").filter(({ path }) => exists(`${path}/next`) && !currentCopy(path)),
  ].filter(({ name, store }) => !isRunning(`${store} ${name}`));
  return [
    ...listAside(own),
    ...unfinished.map(({ name, path }): Leftover => (
      { id: `${name}@unfinished`, name, path, trees: [path], kind: "unfinished" }
    )),
    ...placesOf("copies").flatMap(({ name, path: place }): Leftover[] => {
      const [tree, at] = [`${place}/previous`, copyNote(place).previous?.at];
      if (at === undefined || !exists(tree)) return [];
      const path = contentOf(tree, name);
      return [{ id: `${name}@${at}`, name, path, trees: [tree], kind: "previous" }];
    }),
  ];
}

export function removeLeftover({ kind, trees }: Leftover): Promise<void> {
  const isAside = kind !== "unfinished" && kind !== "previous";
  return isAside ? removeAside({ trees }) : removeCopy(trees[0]!);
}
