/**
 * Copies a node's own data for a clone, with the passes of a checkpoint. The copy lands where data
 * from another node would, so the same adoption puts it in place.
 */
import { basename, dirname } from "node:path";
import type { Meet } from "@/src/features/backups/save/adapters/shared_moment.ts";
import { canClone } from "@/src/features/volumes/checkpoints/adapters/checkpoint_room.ts";
import { diskUsage, flush } from "@/src/features/volumes/disks/adapters/folders.ts";
import { SINGLE_FILE } from "@/src/features/volumes/disks/adapters/own_folder.ts";
import { diskOf, isDirectory, realPath } from "@/src/features/volumes/disks/adapters/path_facts.ts";
import { WrittenDisks } from "@/src/features/volumes/disks/adapters/written_disks.ts";
import type { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { LocalCopy } from "@/src/features/volumes/patch/adapters/agent/local_copy.ts";
import type { LocalPart } from "@/src/features/volumes/patch/adapters/jobs.ts";
import { prepareLanding } from "@/src/features/volumes/receive/adapters/landings.ts";
import { checkSpace } from "@/src/features/volumes/receive/adapters/space.ts";

/** The second pass catches up with the changes during the first. */
const LIVE_PASSES = 2;

/** The original's data `from`, and its `name` in the clone. */
interface Pair {
  readonly from: string;
  readonly name: string;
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
  await checkRoomForCopies(volumes, pairs, caller);
  const names = pairs.map(({ name }) => name);
  await volumes.received.stores.withLocks(names, "incoming", caller, async (signal) => {
    const parts: LocalPart[] = [];
    for (const pair of pairs) parts.push(await prepareCopy(volumes, pair, signal));
    const own = await volumes.engine.ownFolder(signal);
    using disks = new WrittenDisks(parts.map(({ to }) => dirname(to)));
    await using copy = new LocalCopy(volumes.startHelper, own, parts);
    for (let pass = 0; pass < LIVE_PASSES; pass++) await copy.pass({ isLive: true, signal });
    await meet?.("ready", signal);
    await volumes.readAll(
      pairs.map(({ from }) => from),
      "freeze",
      (_, frozen) =>
        Promise.all([copy.pass({ isLive: false, signal: frozen }), meet?.("frozen", frozen)]),
      signal,
    );
    for (const { to } of parts) await flush(to);
    await disks.flush();
  });
}

async function prepareCopy(
  { data, received: { stores, replacer } }: NodeVolumes,
  { from, name }: Pair,
  signal: AbortSignal,
): Promise<LocalPart> {
  const source = await data.find(from, signal);
  const context = { stores, replacer, localData: data };
  const { directory } = await prepareLanding(
    context,
    { name, continues: false },
    "incoming",
    signal,
  );
  const path = realPath(source.folder);
  // Received data is always a folder, and a single file lies in a subfolder of it.
  const next = `${directory}/next`;
  const to = isDirectory(path) ? next : `${next}/${SINGLE_FILE}/${basename(path)}`;
  await Deno.mkdir(dirname(to), { recursive: true, mode: 0o700 });
  return { from: path, to, clones: await canClone([source], directory, signal) };
}
