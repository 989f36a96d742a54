/**
 * Copies a node's own data for a clone, with the passes of a checkpoint. The copy lands where data
 * from another node would, so the same adoption puts it in place.
 */
import { basename, dirname } from "node:path";
import { requireProgram } from "@/src/base/installed.ts";
import type { Meet } from "@/src/features/backups/save/adapters/shared_moment.ts";
import { canClone } from "@/src/features/volumes/checkpoints/adapters/checkpoint_room.ts";
import { Mirrors } from "@/src/features/volumes/checkpoints/adapters/mirror.ts";
import { copyTree, diskUsage, flush } from "@/src/features/volumes/disks/adapters/folders.ts";
import { SINGLE_FILE } from "@/src/features/volumes/disks/adapters/own_folder.ts";
import { diskOf, isDirectory, realPath } from "@/src/features/volumes/disks/adapters/path_facts.ts";
import type { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { prepareLanding } from "@/src/features/volumes/receive/adapters/landings.ts";
import { checkSpace } from "@/src/features/volumes/receive/adapters/space.ts";

/** The second pass catches up with the changes during the first. */
const LIVE_PASSES = 2;

/** The original's data `from`, and its `name` in the clone. */
interface Pair {
  readonly from: string;
  readonly name: string;
}

interface Copy {
  readonly from: string;
  readonly to: string;
  /** Whether the file system lets the copy share the original's blocks. */
  readonly clones: boolean;
}

/** @throws FleetError unavailable with the fact `lacksRoom` */
export async function checkRoomForCopies(
  volumes: NodeVolumes,
  pairs: readonly Pair[],
  signal: AbortSignal,
): Promise<void> {
  const own = await volumes.engine.ownFolder(signal);
  const needs: { name: string; source: string; target: string }[] = [];
  for (const { from, name } of pairs) {
    const data = await volumes.data.find(from, signal);
    const target = await volumes.received.replacer.pathOf(name, signal);
    await Deno.mkdir(own, { recursive: true, mode: 0o700 });
    const sharesBlocks = diskOf(target) === diskOf(own) && await canClone([data], own, signal);
    if (!sharesBlocks) needs.push({ name: from, source: realPath(data.folder), target });
  }
  for (const onDisk of Map.groupBy(needs, ({ target }) => diskOf(target)).values()) {
    const bytes = await diskUsage(onDisk.map(({ source }) => source), "/", signal) ?? 0;
    const names = onDisk.map(({ name }) => name).join(" with ");
    await checkSpace(names, { own, folder: onDisk[0]!.target, bytes });
  }
}

/**
 * The original's containers are frozen only for the last pass.
 * @param meet waits for the other nodes that copy data of the same moment
 */
export async function copyAtOneMoment(
  volumes: NodeVolumes,
  { pairs, meet }: { readonly pairs: readonly Pair[]; readonly meet: Meet | undefined },
  caller: AbortSignal,
): Promise<void> {
  requireProgram("rsync");
  await checkRoomForCopies(volumes, pairs, caller);
  const names = pairs.map(({ name }) => name);
  await volumes.received.stores.withLocks(names, "incoming", caller, async (signal) => {
    const copies: Copy[] = [];
    for (const pair of pairs) copies.push(await prepareCopy(volumes, pair, signal));
    const folders = copies.filter(({ from }) => isDirectory(from));
    const files = copies.filter((copy) => !folders.includes(copy));
    const mirrors = new Mirrors();
    const lastPass = async (frozen: AbortSignal): Promise<void> => {
      await mirrors.pass(folders, { isLive: false, signal: frozen });
      for (const file of files) await copyFile(file);
    };
    try {
      for (let pass = 0; pass < LIVE_PASSES; pass++) {
        await mirrors.pass(folders, { isLive: true, signal });
      }
      await meet?.("ready", signal);
      await volumes.readAll(
        pairs.map(({ from }) => from),
        "freeze",
        (_, frozen) => Promise.all([lastPass(frozen), meet?.("frozen", frozen)]),
        signal,
      );
    } finally {
      for (const { to } of folders) mirrors.forget(to);
    }
    for (const { to } of copies) await flush(to);
  });
}

async function prepareCopy(
  { data, received: { stores, replacer } }: NodeVolumes,
  { from, name }: Pair,
  signal: AbortSignal,
): Promise<Copy> {
  const source = await data.find(from, signal);
  const context = { stores, replacer, localData: data };
  const { directory } = await prepareLanding(
    context,
    { name, continues: false },
    "incoming",
    signal,
  );
  return {
    from: realPath(source.folder),
    to: `${directory}/next`,
    clones: await canClone([source], directory, signal),
  };
}

/** Received data is always a folder, and a single file lies in a subfolder of it. */
async function copyFile({ from, to }: Copy): Promise<void> {
  const path = `${to}/${SINGLE_FILE}/${basename(from)}`;
  await Deno.mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await copyTree(from, path);
}
