/**
 * Remembers the volumes and folders that were empty when a restore filled them, so that its undo
 * empties them again. Each is an empty folder or file `fleet-volumes/empty/NAME@TIME`, with the
 * owner and mode of then. It has nothing to rescue or to prune, so no list shows it.
 */
import { writeAndFlush } from "../../disks/adapters/written_disks.ts";
import { copyTree } from "../../disks/adapters/copy_at_rest.ts";
import { namesIn, removeTree } from "../../disks/adapters/folders.ts";
import { nameOfKey } from "../../disks/adapters/own_folder.ts";

/** How many are kept of each volume or folder. That is more than a stack has restores to undo. */
const MAX_KEPT = 20;

interface EmptyData {
  /** `NAME@TIME`. */
  readonly id: string;
  /** The empty folder or file. */
  readonly path: string;
}

/** @param entry the name `KEY@TIME` of the entry in `aside` that has the empty `tree` */
export async function keepEmptyData(ownFolder: string, entry: string, tree: string): Promise<void> {
  const store = `${ownFolder}/empty`;
  Deno.mkdirSync(store, { recursive: true, mode: 0o700 });
  await writeAndFlush([store], () => copyTree(tree, `${store}/${entry}`));
  const [key] = entry.split("@");
  const ofSameData = namesIn(store).filter((other) => other.startsWith(`${key}@`)).sort();
  for (const oldest of ofSameData.slice(0, -MAX_KEPT)) await removeTree(`${store}/${oldest}`);
}

export function listEmptyData(ownFolder: string): EmptyData[] {
  return namesIn(`${ownFolder}/empty`).map((entry) => {
    const [key = "", time] = entry.split("@");
    return { id: `${nameOfKey(ownFolder, key)}@${time}`, path: `${ownFolder}/empty/${entry}` };
  });
}
