/**
 * Works out what a replacement must fetch if unchanged files stay in place, and how much room that
 * takes. It is used when a disk cannot hold all new data beside the old.
 */
import { bytePath, isWithin } from "../../disks/adapters/byte_paths.ts";
import type { NeededBytes } from "../room_for_old_data.core.ts";
import type { AreaPlan, PlanOptions } from "./area_plan.ts";
import type { Area } from "./areas.ts";
import { compareWithSource, type SourceComparison } from "./compare_with_source.ts";
import { type Entry, listTree } from "./entries.ts";
import { HashSet } from "./hash_set.ts";
import { isAbsent, select, type Selection } from "./selection.ts";

/**
 * What an area fetches (`selection`) and needs if its unchanged files stay in place. `stamps` has
 * the inodes and ctimes of the present files, by which a later step notices a write to them.
 */
interface Changes extends Pick<AreaPlan, "selection" | "stamps"> {
  readonly need: NeededBytes;
}

/** For each plan in order, selects only the files that differ from the present ones. */
export async function changesOf(
  plans: readonly AreaPlan[],
  options: PlanOptions,
): Promise<Changes[]> {
  const { source, signal } = options;
  const { comparisons, changedInodes } = await compareAreas(plans, options);
  const changes: Changes[] = [];
  const countedInodes = new Set<string>();
  for (const plan of plans) {
    const comparison = comparisons.get(plan.area);
    // If one hard link of a file is fetched, all are, so that they are one file again.
    const stays = (entry: Entry): boolean =>
      comparison !== undefined && comparison.isSame(entry) && !changedInodes.has(entry.inode ?? "");
    const selection = await select(plan.area, source, { countedInodes, stays, signal });
    const need = await needOf(plan, selection, signal);
    changes.push({ selection, stamps: comparison?.stamps, need });
  }
  return changes;
}

/** Compares the areas that need a copy. `changedInodes` has the source's files that differ. */
async function compareAreas(
  plans: readonly AreaPlan[],
  { source, readsContents, signal }: PlanOptions,
): Promise<{ comparisons: Map<Area, SourceComparison>; changedInodes: HashSet }> {
  const comparisons = new Map<Area, SourceComparison>();
  const changedInodes = new HashSet();
  for (const { area, isMoved, selection } of plans) {
    // `isAbsent` means that the source has nothing for the area.
    if (isMoved || isAbsent(selection)) continue;
    const comparison = await compareWithSource(area, source, readsContents, signal);
    comparisons.set(area, comparison);
    // Holes are the paths below the area that its replacement leaves alone.
    const holes = area.holes.map(bytePath);
    await source.list(area.from, (entry) => {
      if (holes.some((hole) => isWithin(entry.path, hole))) return;
      if (entry.inode && !comparison.isSame(entry)) changedInodes.add(entry.inode);
    }, signal);
  }
  return { comparisons, changedInodes };
}

/**
 * The room that the area needs with all new data or with only the changes, and the room that
 * deleting its differing old files would free.
 * @param changes the selection of only the files that differ
 */
async function needOf(
  plan: AreaPlan,
  changes: Selection,
  signal: AbortSignal,
): Promise<NeededBytes> {
  let freed = plan.overhead;
  let hasLinks = false;
  await listTree(plan.area.path, { holes: plan.area.holes, isLive: true, signal }, (entry) => {
    // Only a file with several hard links has an `inode`. Deleting one link may free nothing.
    if (entry.inode) hasLinks = true;
    else if (entry.type !== "folder" && !changes.staying.has(entry.path)) freed += entry.bytes;
  });
  return {
    whole: bytesToStage(plan, plan.selection),
    changes: bytesToStage(plan, changes),
    freed,
    hasLinks,
  };
}

/**
 * The room that fetching `selection` takes. A source that is renamed (`isMoved`) needs no copy.
 * `overhead` is the room for the folders that will hold the old files.
 */
export const bytesToStage = (plan: AreaPlan, selection: Selection): number =>
  plan.overhead + (plan.isMoved ? 0 : selection.bytes);
