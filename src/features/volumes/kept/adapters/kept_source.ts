/** Offers kept trees as the new data of a restore. */
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { realPath } from "../../disks/adapters/path_facts.ts";
import type { Origin, Source } from "../../replace/adapters/source.ts";
import { treeSource } from "../../replace/adapters/tree_source.ts";
import { listEmptyData } from "../../set_aside/adapters/empty_data.ts";
import { findLocalTree, type LocalTree } from "./local_trees.ts";

export const treeMissing = (id: string): FleetError =>
  new FleetError("not-found", `this node does not have ${id}: see fleet volume ls`);

/**
 * Kept trees as the source of a restore, which leaves them as they are.
 * @param ids the id of each name's tree
 * @throws FleetError invalid for a tree that is not whole
 */
export function keptSource(ownFolder: string, ids: ReadonlyMap<string, string>): Source {
  const find = (id: string): Partial<LocalTree> | undefined =>
    findLocalTree(ownFolder, id) ?? listEmptyData(ownFolder).find((empty) => empty.id === id);
  const lacks = (name: string) => treeMissing(ids.get(name) ?? name);
  const origins = new Map<string, Origin>();
  for (const [name, id] of ids) {
    const { facts, path, pieces = {} } = find(id) ?? {};
    if (path === undefined) continue;
    if (facts?.isPartial) {
      const command = `fleet volume restore --to FOLDER ${shellWord(id)}`;
      throw new FleetError(
        "invalid",
        `${id} has only some files of ${dataTitle(name)}: save them with ${command}`,
      );
    }
    if (!Object.values(pieces).every(exists)) throw lacks(name);
    origins.set(name, { from: realPath(path), pieces });
  }
  const source = treeSource({ origins, isMovable: false, lacks });
  return {
    ...source,
    async write(...args) {
      await source.write(...args);
      // A newer copy may have replaced the previous copy meanwhile.
      for (const name of origins.keys()) if (!find(ids.get(name)!)) throw lacks(name);
    },
  };
}
