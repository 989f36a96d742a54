/**
 * Measures the size and the births of a volume or folder, for a backup or a standby copy. A later
 * comparison shows whether data was emptied or replaced.
 */
import { isLogFile, isRewrittenFile, isRewrittenFolder } from "./database_logs.adapters.ts";
import { LOST_AND_FOUND } from "../disks/adapters/folders.ts";
import { birthOf } from "../inventory/adapters/describe_data.ts";
import { isWorkName } from "../disks/adapters/work_folder_names.ts";
import type { Content } from "./content.model.ts";
import { bytePath } from "../disks/adapters/byte_paths.ts";
import { type Entry, walk } from "../disks/adapters/walk.ts";

/** A folder with more entries at its top is not examined for their births. */
const MAX_TOP_ENTRIES = 200;
/**
 * How many wrappers are entered in search of the real entries. A "wrapper" is a folder that
 * contains only one folder, as in Postgres's `18/docker`.
 */
const MAX_WRAPPERS = 4;

export type Sizes = Record<"bytes" | "files" | "logBytes" | "logFiles", number>;

/** Counts the plain files among the entries of a walk. */
export class SizeCounter {
  readonly sizes: Sizes = { bytes: 0, files: 0, logBytes: 0, logFiles: 0 };

  add({ type, path, size }: Entry): void {
    if (type !== "f") return;
    this.sizes.bytes += size;
    this.sizes.files++;
    if (!isLogFile(path.slice(path.lastIndexOf("/") + 1))) return;
    this.sizes.logBytes += size;
    this.sizes.logFiles++;
  }
}

/** Counts the files and bytes at `path`. */
export async function sizesOf(path: string, signal: AbortSignal): Promise<Sizes> {
  const counter = new SizeCounter();
  await walk([bytePath(path)], { signal }, (entry) => counter.add(entry));
  return counter.sizes;
}

/**
 * The births of a folder, and of its oldest and newest entry. Empty for a single file, which a
 * program can replace by a rename.
 */
export async function birthsIn(
  path: string,
): Promise<Pick<Content, "birth" | "firstBirth" | "lastBirth">> {
  const info = await Deno.stat(path);
  const birth = birthOf(info);
  if (birth === undefined || !info.isDirectory) return {};
  // An entry can vanish meanwhile, or have a name that is not UTF-8.
  const births = (await topBirths(path, MAX_WRAPPERS).catch(() => [])).sort();
  return births[0] ? { birth, firstBirth: births[0], lastBirth: births.at(-1)! } : { birth };
}

/**
 * The births of a folder's entries. For a wrapper, those of the folder inside it. An unknown birth
 * is an empty text, and a folder with too many entries gives an empty list.
 */
async function topBirths(folder: string, wrappersLeft: number): Promise<string[]> {
  const entries: { name: string; info: Deno.FileInfo }[] = [];
  for await (const { name } of Deno.readDir(folder)) {
    if (name === LOST_AND_FOUND || isWorkName(name) || isRewrittenFile(name)) continue;
    if (entries.length >= MAX_TOP_ENTRIES) return [];
    entries.push({ name, info: await Deno.lstat(`${folder}/${name}`) });
  }
  // An empty hidden file such as `.gitkeep` survives `rm -r *`, so it must not count as old data.
  const counted = entries.filter(({ name, info }) => !name.startsWith(".") || info.size > 0);
  const isWrapper = counted.length === 1 && counted[0]!.info.isDirectory &&
    !isRewrittenFolder(counted[0]!.name);
  if (isWrapper && wrappersLeft > 0) {
    return await topBirths(`${folder}/${counted[0]!.name}`, wrappersLeft - 1);
  }
  return counted.map(({ info }) => birthOf(info) ?? "");
}
