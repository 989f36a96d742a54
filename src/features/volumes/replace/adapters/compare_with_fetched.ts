/**
 * Finds the files that a restore leaves in place, because they equal the fetched data. To keep the
 * app's pause short, the files are read while the app runs. After the stop, only files with another
 * stamp are read again.
 */
import type { Area } from "./areas.ts";
import { listTree } from "./entries.ts";
import { HashSet } from "./hash_set.ts";
import { compareWithTree, stampReader, stampsOf } from "./compare_with_tree.ts";
import type { StartHelper } from "../../patch/adapters/agent/helper_process.ts";

/**
 * The paths of the unchanged files, for each area in order.
 * @param stamps the stamps of the files that are known to be equal
 */
export async function sameFiles(
  startHelper: StartHelper,
  areas: readonly Area[],
  stamps: HashSet,
  signal: AbortSignal,
): Promise<HashSet[]> {
  const { unchanged } = await compareWithTree(startHelper, areas, [stamps], signal);
  return areas.map((area) => unchanged.get(area)!);
}

/** Compares while the app runs. Returns the stamps of the equal files, for {@link sameFiles}. */
export async function stampsOfSame(
  startHelper: StartHelper,
  areas: readonly Area[],
  signal: AbortSignal,
): Promise<HashSet> {
  const proven = new HashSet();
  const stampsBefore: HashSet[] = [];
  for (const area of areas) stampsBefore.push(await stampsOf(area.path, signal));
  if (stampsBefore.every((stamps) => stamps.size === 0)) return proven;

  const same = await sameFiles(startHelper, areas, new HashSet(), signal);
  const stampOf = stampReader();
  for (const [i, area] of areas.entries()) {
    await listTree(area.path, { holes: area.holes, isLive: true, signal }, (entry) => {
      const stamp = stampOf(area.path, entry);
      // A file that the app has written to during the comparison has a new stamp.
      if (same[i]!.has(entry.path) && stampsBefore[i]!.has(stamp)) proven.add(stamp);
    });
  }
  return proven;
}
