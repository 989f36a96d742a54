/**
 * Measures the size and the births of a volume or folder, for a backup or a standby copy. A later
 * comparison shows whether data was emptied or replaced.
 */
import { takeLines } from "@/src/adapters/host/child_output.ts";
import { isRewrittenFile, isRewrittenFolder, LOG_PATTERNS } from "./database_logs.adapters.ts";
import { LOST_AND_FOUND } from "../disks/adapters/folders.ts";
import { birthOf } from "../inventory/adapters/describe_data.ts";
import { isWorkName } from "../disks/adapters/work_folder_names.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import type { Content } from "./content.model.ts";
import { IS_WORK, literal } from "../disks/adapters/walk.ts";

/** A folder with more entries at its top is not examined for their births. */
const MAX_TOP_ENTRIES = 200;
/**
 * How many wrappers are entered in search of the real entries. A "wrapper" is a folder that
 * contains only one folder, as in Postgres's `18/docker`.
 */
const MAX_WRAPPERS = 4;
/** find's arguments that skip fleet's own temporary folders. */
const SKIP_WORK_FOLDERS = [...IS_WORK, "-prune", "-o"];

/** find's arguments that print a file's size, and after it a mark if the file is a log. */
const PRINT_SIZE = [
  ...["(", "-false", ...LOG_PATTERNS.flatMap((pattern) => ["-o", "-name", pattern]), ")"],
  ...["-printf", "%s log\n", "-o", "-printf", "%s\n"],
];

type Sizes = Record<"bytes" | "files" | "logBytes" | "logFiles", number>;

/** The sizes and the births of the data at `path`, without the paths `skipped`. */
export async function contentOf(
  path: string,
  signal: AbortSignal,
  skipped: readonly string[] = [],
): Promise<Content> {
  return { ...await sizesOf(path, signal, skipped), ...await birthsIn(path) };
}

/** Counts the files and bytes at `path`, without the paths `skipped`. */
export async function sizesOf(
  path: string,
  signal: AbortSignal,
  skipped: readonly string[] = [],
): Promise<Sizes> {
  const pruned = skipped.flatMap((skip) => ["-path", literal(skip), "-prune", "-o"]);
  const find = new MeasuredCommand("find", {
    args: [path, ...SKIP_WORK_FOLDERS, ...pruned, "-type", "f", "(", ...PRINT_SIZE, ")"],
    env: { LC_ALL: "C" },
    stdout: "piped",
    stderr: "null",
    signal,
  }).spawn();
  const sizes = { bytes: 0, files: 0, logBytes: 0, logFiles: 0 };
  await takeLines("find", find, signal, (line) => {
    const bytes = parseInt(line);
    sizes.bytes += bytes;
    sizes.files++;
    if (!line.endsWith("log")) return;
    sizes.logBytes += bytes;
    sizes.logFiles++;
  });
  return sizes;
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
