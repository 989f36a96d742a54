/** Tells the plan of a restore where the paths of a project's files lead on this node. */
import { realPath } from "@/src/features/volumes/disks/adapters/path_facts.ts";
import { silentMounts } from "@/src/features/volumes/disks/adapters/silent_mounts.ts";

/** A path need not exist. The result is empty for one that leads nowhere, as by a broken link. */
export async function realPaths(paths: readonly string[]): Promise<string[]> {
  await silentMounts.check(paths);
  return paths.map((path) => {
    try {
      return realPath(path);
    } catch {
      return "";
    }
  });
}
