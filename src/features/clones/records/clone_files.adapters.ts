/** A node's work on a clone's own volumes and folder: it checks, confines and deletes them. */
import { FleetError } from "@/src/base/errors.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { exists, isEmpty, removeTree } from "@/src/features/volumes/disks/adapters/folders.ts";
import { keyOf } from "@/src/features/volumes/disks/adapters/own_folder.ts";
import { firstLink, realPath } from "@/src/features/volumes/disks/adapters/path_facts.ts";
import { listLocalTrees } from "@/src/features/volumes/kept/adapters/local_trees.ts";
import type { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { listEmptyData } from "@/src/features/volumes/set_aside/adapters/empty_data.ts";
import { isFolder, isInside } from "@/src/model/data/task_data.ts";
import { folderOfClone } from "@/src/model/stacks/clone.ts";

interface OwnData {
  /** The clone's name. */
  readonly clone: string;
  readonly names: readonly string[];
}

/** @throws FleetError conflict if the node has data under one of the clone's names */
export async function checkFree(
  { engine }: NodeVolumes,
  { clone, names }: OwnData,
  signal: AbortSignal,
): Promise<void> {
  const refusal = (title: string) =>
    new FleetError(
      "conflict",
      `${title} exists, and would become a part of ${clone}: choose another name`,
    );
  const folder = folderOfClone(clone);
  if (!isEmpty(folder)) throw refusal(`the folder ${folder}`);
  const volume = (await engine.all(signal, names, true)).find(({ name }) => names.includes(name));
  if (volume) throw refusal(`the volume ${volume.name}`);
}

/**
 * Removes each link on the way to one of the folders `names`, unless it leads to files inside
 * `root`. Returns the folders that do not exist then.
 */
export async function removeLinksOut(root: string, names: readonly string[]): Promise<string[]> {
  for (const name of names.filter((path) => isInside(path, root))) {
    const link = firstLink(root, name.slice(root.length));
    if (link === undefined) continue;
    const target = await Deno.realPath(name).catch(() => "");
    if (!isInside(target, realPath(root))) await Deno.remove(root + link);
  }
  return names.filter((name) => !exists(name));
}

/**
 * A volume goes only if its label names the clone, so data that merely has such a name stays.
 * @throws FleetError conflict while a container uses the data
 */
export async function deleteData(
  volumes: NodeVolumes,
  { clone, names }: OwnData,
  signal: AbortSignal,
): Promise<void> {
  const { engine, data, received } = volumes;
  const folder = folderOfClone(clone);
  const isOwn = (name: string): boolean =>
    isFolder(name)
      ? isInside(`${name}/`, folder)
      : name.startsWith(`${clone}_`) && names.includes(name);
  // Taking the locks ends the transfers of a job that was cancelled.
  for (const name of names.filter(isOwn)) await received.drop(name, "incoming", signal);
  for (const { name, volume } of await engine.all(signal, names, true)) {
    if (!isOwn(name) || volume?.labels[STACK_LABEL] !== clone) continue;
    await engine.untilTasksLeave(name, signal);
    await volumes.remove(name, signal);
  }
  if (exists(folder)) {
    await data.checkUnused(await data.find(folder, signal), signal);
    await removeTree(folder);
  }
  const own = await received.stores.ownFolder(signal);
  for (const tree of listLocalTrees(own)) if (isOwn(tree.facts.name)) await tree.remove();
  for (const { id, path } of listEmptyData(own)) {
    if (isOwn(id.slice(0, id.lastIndexOf("@")))) await removeTree(path);
  }
  for (const name of names.filter(isOwn)) {
    const key = keyOf(own, name);
    const notes = [`replaced/${key}`, `incoming/${key}@adopted`, `incoming/${key}@separate`];
    for (const note of notes) await Deno.remove(`${own}/${note}`).catch(() => {});
  }
}
