/**
 * Makes room for the undo of an update on a full disk, without a loss. An undo can ask nobody for
 * consent, so the files that differ from the checkpoint are first copied to the engine's disk,
 * where they stay as set-aside data.
 */
import { dirname } from "node:path";
import { exists, flush } from "../../disks/adapters/folders.ts";
import { writeAndFlush } from "../../disks/adapters/written_disks.ts";
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import type { Area } from "./areas.ts";
import { type Entry, listTree } from "./entries.ts";
import { HashSet } from "./hash_set.ts";
import { addWork } from "./swap_records.ts";
import { planAside } from "./old_data.ts";
import { diskOf, roomAt } from "../../disks/adapters/path_facts.ts";
import { makeWorkFolder, newWorkPath } from "../../disks/adapters/work_folders.ts";
import { type AreaPlan, noRoomForOldFiles } from "./area_plan.ts";
import { copyPaths } from "../../disks/adapters/copy_at_rest.ts";

export interface Evacuated {
  readonly area: Area;
  /** The tree with the copies. */
  readonly tree: string;
  /** The files that can be deleted, because no program has changed them since their copy. */
  readonly saved: HashSet;
}

/** The inode and ctime of each file before its copy, by the file's absolute byte path. */
type Stamps = ReadonlyMap<string, Entry["stamp"]>;

/**
 * Copies the differing files, and deletes nothing. Returns one result for each area that has such
 * files. Each attempt makes new entries of set-aside data, so it cannot replace the files that an
 * earlier attempt has saved.
 * @param record the folder that lists the job's temporary work folders, so that a crash leaves none
 * behind
 * @param ownFolder fleet's own folder, which is on the engine's disk
 * @param plans the plans of the areas whose disks have no room for the old files
 * @throws FleetError invalid without room
 */
export async function evacuate(
  { ownFolder, record }: { readonly ownFolder: string; readonly record: string },
  plans: readonly AreaPlan[],
  signal: AbortSignal,
): Promise<Evacuated[]> {
  const { stamps, bytes } = await differingFiles(plans, signal);
  checkRoom(ownFolder, plans, bytes);
  if (stamps.size === 0) return [];

  const work = addWork(record, newWorkPath(ownFolder));
  // Each file is copied to `work` + its absolute path.
  await writeAndFlush([work], () => copyPaths([...stamps.keys()], work, signal));

  // The copy of an inner area must leave the copy of the outer area first.
  const innerFirst = plans.toSorted((a, b) => b.area.path.length - a.area.path.length);
  const evacuated: Evacuated[] = [];
  for (const { area } of innerFirst) {
    if (!exists(work + area.path)) continue;
    const tree = await setCopiesAside(ownFolder, area, work);
    evacuated.push({ area, tree, saved: await unchangedFiles(area, stamps, signal) });
  }
  return evacuated;
}

/** Lists the present files that the undo replaces or removes, and adds up their room. */
async function differingFiles(
  plans: readonly AreaPlan[],
  signal: AbortSignal,
): Promise<{ stamps: Stamps; bytes: number }> {
  const stamps = new Map<string, Entry["stamp"]>();
  let bytes = 0;
  for (const { area, selection } of plans) {
    await listFiles(area, signal, (file, absolutePath) => {
      // `staying` has the files that equal the checkpoint's.
      if (selection.staying.has(file.path)) return;
      stamps.set(absolutePath, file.stamp);
      bytes += file.bytes;
    });
  }
  return { stamps, bytes };
}

/** @throws FleetError invalid if the engine's disk is the full one, or cannot take `bytes` */
function checkRoom(ownFolder: string, plans: readonly AreaPlan[], bytes: number): void {
  const onEngineDisk = plans.find((plan) => plan.disk === diskOf(ownFolder));
  if (onEngineDisk) throw noRoomForOldFiles(onEngineDisk, "make room on it");
  if (bytes > roomAt(ownFolder).usable) {
    throw noRoomForOldFiles(plans[0]!, `make room on it, or in ${ownFolder}`);
  }
}

/** Moves an area's copies from `work` to a new entry of set-aside data. Returns their new path. */
async function setCopiesAside(ownFolder: string, area: Area, work: string): Promise<string> {
  // `planAside` writes the entry's note, and chooses the path for the area's files in `ownFolder`.
  // The kind `changes` says that the entry has only some files, and so cannot be restored itself.
  const { trees } = planAside(
    ownFolder,
    { name: area.name, at: new Date().toISOString(), note: { kind: "changes" } },
    new Map([[area, ownFolder]]),
  );
  const tree = trees.get(area)!;
  makeWorkFolder(dirname(tree));
  await Deno.rename(work + area.path, tree);
  await flush(work);
  return tree;
}

/** The area's files that still have their stamp from before the copy. */
async function unchangedFiles(area: Area, stamps: Stamps, signal: AbortSignal): Promise<HashSet> {
  const unchanged = new HashSet();
  await listFiles(area, signal, (file, absolutePath) => {
    if (stamps.get(absolutePath) === file.stamp) unchanged.add(file.path);
  });
  return unchanged;
}

function listFiles(
  area: Area,
  signal: AbortSignal,
  take: (file: Entry, absolutePath: string) => void,
): Promise<void> {
  return listTree(area.path, { holes: area.holes, isLive: true, signal }, (entry) => {
    if (entry.type !== "folder") take(entry, bytePath(area.path) + entry.path);
  });
}
