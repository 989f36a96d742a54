/**
 * Names the backup repository's own files, so that backups and restores leave them alone. The
 * repository can lie inside a folder of data, such as a shared disk.
 */
import { join } from "node:path";
import { resolvePath } from "../../disks/adapters/mounts.ts";

/** A file that holds room for the removal of old backups from a full repository. */
export const RESERVE = "fleet-reserve";
/** restic's and fleet's entries in the repository's folder. Any others belong to a person. */
const ENTRIES = ["config", "data", "index", "keys", "locks", "snapshots", RESERVE];

/** The paths of these entries, with links resolved. A repository that is no folder has none. */
export async function repositoryFiles(url: string | undefined): Promise<string[]> {
  if (!url?.startsWith("/")) return [];
  // If the repository's disk hangs, the path is used as it is, so that other work can go on.
  const { path } = await resolvePath(url).catch(() => ({ path: url }));
  return ENTRIES.map((name) => join(path, name));
}
