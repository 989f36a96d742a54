/**
 * Plans a replacement disk by disk, and changes nothing. It decides which areas are replaced at
 * all, and plans to fetch each whole, which `fit_to_disk.ts` cuts down if room is short.
 */
import { dirname } from "node:path";
import { isEmpty } from "../../disks/adapters/folders.ts";
import { mountsInside, readMounts } from "../../disks/adapters/mounts.ts";
import type { AreaPlan, Plan, PlanOptions, SparedArea } from "./area_plan.ts";
import type { Area } from "./areas.ts";
import { listTree } from "./entries.ts";
import { fitToDisk } from "./fit_to_disk.ts";
import { diskOf, isMountPoint, zoneOf } from "../../disks/adapters/path_facts.ts";
import { isAbsent, select } from "./selection.ts";

/** @throws FleetError invalid if the new data does not fit; not-found if the source lacks data */
export async function planAreas(areas: readonly Area[], options: PlanOptions): Promise<Plan> {
  const { replaced, spared } = await separateSpared(areas, options);
  const plans: AreaPlan[] = [];
  for (const [disk, areasOnDisk] of Map.groupBy(replaced, (area) => diskOf(area.path))) {
    const wholePlans = await planWhole(disk, areasOnDisk, options);
    if (wholePlans.length > 0) plans.push(...await fitToDisk(wholePlans, options));
  }
  const inOrderOfAreas = replaced.flatMap((area) => plans.filter((plan) => plan.area === area));
  return { plans: inOrderOfAreas, spared };
}

/**
 * Separates the areas to replace from those that stay as they are, which the result reports as
 * `spared`. A read-only area for which the source of the new data has no files is in neither list.
 */
async function separateSpared(
  areas: readonly Area[],
  options: PlanOptions,
): Promise<{ replaced: Area[]; spared: SparedArea[] }> {
  const replaced: Area[] = [];
  const spared: SparedArea[] = [];
  for (const area of areas) {
    const { name, path } = area;
    if (area.isReadOnly) {
      if (await sourceHasFiles(area, options)) spared.push({ name, path, why: "read-only" });
    } else if (await isUnsavedDisk(area, options)) {
      spared.push({ name, path, why: "unsaved" });
    } else {
      replaced.push(area);
    }
  }
  return { replaced, spared };
}

/**
 * Whether the area is a disk inside the data that has files, while the source has none there. A
 * disk that was not mounted when the data was saved looks like an empty one, so its files must
 * stay.
 */
async function isUnsavedDisk(area: Area, options: PlanOptions): Promise<boolean> {
  if (area.inner === "" || !isMountPoint(area.path) || isEmpty(area.path)) return false;
  return !await sourceHasFiles(area, options);
}

async function sourceHasFiles(area: Area, { source, signal }: PlanOptions): Promise<boolean> {
  let hasFiles = false;
  await source.list(area.from, (entry) => {
    if (entry.type !== "folder") hasFiles = true;
  }, signal);
  return hasFiles;
}

/**
 * Plans to fetch all new data of one disk's areas, and to keep all their old data. If the source
 * has nothing for an area (`isAbsent`), that is an error for the top of the data. An inner mount
 * then gets no plan, and any other area gets a plan that only takes its old files away.
 */
async function planWhole(
  disk: string,
  areas: readonly Area[],
  { source, signal }: PlanOptions,
): Promise<AreaPlan[]> {
  const plans: AreaPlan[] = [];
  // The areas share this set, so that a file with hard links in several of them counts once.
  const countedInodes = new Set<string>();
  for (const area of areas) {
    const selection = await select(area, source, { countedInodes, signal });
    if (isAbsent(selection)) {
      // `inner` is the area's path below its volume or folder, and is empty for the top.
      if (area.inner === "") throw source.lacks(area.name);
      if (isMountPoint(area.path)) continue;
    }
    // The old files move into new folders, which take as much room as the present ones.
    const overhead = await bytesOfFolders(area, signal);
    const isMoved = source.isMovable && canRenameSource(area);
    plans.push({ area, disk, isMoved, bytes: selection.bytes, overhead, selection, kept: "whole" });
  }
  return plans;
}

/** The room that the area's present folders take, without their files. */
async function bytesOfFolders(area: Area, signal: AbortSignal): Promise<number> {
  let bytes = 0;
  const options = { holes: area.holes, onlyFolders: true, isLive: true, signal };
  await listTree(area.path, options, (folder) => {
    bytes += folder.bytes;
  });
  return bytes;
}

/**
 * Whether renames can take the source's tree `from`, which is on this node, to the area. Renames
 * work only within a zone, which is one mount or subvolume. So the tree and its parent must be in
 * the area's zone, and the tree must contain no mount. Only the top area of the data qualifies.
 */
function canRenameSource({ inner, from, zone }: Area): boolean {
  if (inner !== "") return false;
  if (zoneOf(from) !== zone || zoneOf(dirname(from)) !== zone) return false;
  return mountsInside(readMounts(), from).length === 0;
}
