/**
 * Examines, creates, measures and deletes the folders that hold people's data. Long work
 * runs in programs such as `rm` and `du`, so that it does not block the agent.
 */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { isRamDisk, mountOf, readMounts, resolvePath, withMountTimeout } from "./mounts.ts";
import { silentMounts } from "./silent_mounts.ts";
import { isWorkName, WORK_PATTERNS } from "./work_folder_names.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { makeOpenFolders } from "@/src/adapters/host/open_folders.ts";
import { flushBelowFuse, flushFileSystem } from "./flushes.ts";
import type { NewFolder } from "../new_folder.model.ts";

/** @throws if the disk cannot tell, because callers delete or replace data that seems absent */
export function exists(path: string): boolean {
  // A synchronous call on a mount whose server is silent would block the whole agent.
  if (silentMounts.holds(path)) {
    throw new FleetError("timeout", `the file system of ${path} does not answer`);
  }
  try {
    Deno.lstatSync(path);
    return true;
  } catch (error) {
    const { NotFound, NotADirectory } = Deno.errors;
    if (error instanceof NotFound || error instanceof NotADirectory) return false;
    throw error;
  }
}

/**
 * Creates the missing source of a bind mount, as the engine does. Without `isOnAnyDisk`, it does so
 * only on a RAM disk, and it never does on a network file system. A failure is ignored, because the
 * engine then names the missing path.
 */
export async function ensureFolder({ path: given, isOnAnyDisk }: NewFolder): Promise<void> {
  const mounts = readMounts();
  const { path, isNetwork } = await resolvePath(given, mounts);
  if (isNetwork) return;
  const mayCreate = isOnAnyDisk || isRamDisk(mountOf(mounts, path));
  if (!mayCreate) return;
  await withMountTimeout(path, () => makeOpenFolders(path).catch(() => {}));
}

/** The folder that `mkfs` puts at the top of a file system. It is no data. */
export const LOST_AND_FOUND = "lost+found";

export const isDataEntry = (name: string): boolean => name !== LOST_AND_FOUND && !isWorkName(name);

/** Whether a folder has no entries, or a file no bytes. A missing path counts as empty. */
export function isEmpty(path: string): boolean {
  if (!exists(path)) return true;
  const { isDirectory, size } = Deno.statSync(path);
  if (!isDirectory) return size === 0;
  for (const { name } of Deno.readDirSync(path)) if (isDataEntry(name)) return false;
  return true;
}

/** Data that cannot be examined counts as present. */
export function mayHaveData(path: string): boolean {
  try {
    return !isEmpty(path);
  } catch {
    return true;
  }
}

export const namesIn = (folder: string): string[] =>
  exists(folder) ? [...Deno.readDirSync(folder)].map(({ name }) => name) : [];

/**
 * Writes everything on a folder's file system to the disk. It can miss an earlier write error, so
 * new files need `writeAndFlush` of `written_disks.ts`.
 */
export async function flush(folder: string): Promise<void> {
  await flushFileSystem(folder);
  await flushBelowFuse(folder);
}

/** The first of the paths that exists. */
export const firstFolder = (...paths: readonly string[]): string | undefined => paths.find(exists);

/**
 * Deletes a file, or a folder with all its contents.
 * @throws FleetError unavailable if anything stays
 */
export async function removeTree(path: string): Promise<void> {
  checkDeleted(path, await new MeasuredCommand("rm", { args: ["-rf", "--", path] }).output());
}

/** Removes a tree only to free its space, so a failure does not fail the caller's work. */
export const discardTree = (path: string): Promise<void> => removeTree(path).catch(() => {});

/** @throws FleetError unavailable if anything stays */
export async function emptyFolder(path: string): Promise<void> {
  const args = [path, "-mindepth", "1", "-delete"];
  if (exists(path)) checkDeleted(path, await new MeasuredCommand("find", { args }).output());
}

function checkDeleted(path: string, { success, stderr }: Deno.CommandOutput): void {
  if (success) return;
  // People with the role viewer can read this reason, so it leaves out the file's name.
  const reason = new TextDecoder().decode(stderr).split("\n")[0]!.split(": ").at(-1);
  throw new FleetError("unavailable", withCause(`${path} could not be deleted`, reason));
}

/**
 * A folder's disk usage in bytes, not counting holes; undefined if measuring fails or takes too
 * long.
 */
export async function sizeOf(folder: string, signal: AbortSignal): Promise<number | undefined> {
  if (signal.aborted) return undefined;
  try {
    const { isDirectory } = await Deno.lstat(folder);
    // du runs in the folder. Otherwise it would skip all data whose path has a work folder in it.
    return await diskUsage([isDirectory ? "." : folder], isDirectory ? folder : "/", signal);
  } catch {
    return undefined;
  }
}

/** The room that these paths take together, without work folders; undefined if it is unknown. */
export async function diskUsage(
  paths: readonly string[],
  cwd: string,
  signal: AbortSignal,
): Promise<number | undefined> {
  const measure = async (patterns: readonly string[]): Promise<number | undefined> => {
    const args = [
      "-sc",
      "-B1",
      ...patterns.map((pattern) => `--exclude=${pattern}`),
      "--",
      ...paths,
    ];
    const du = await new MeasuredCommand("du", { args, cwd, stderr: "null", signal }).output();
    // The code 1 only says that some files could not be read. The last line has the total.
    const total = parseInt(new TextDecoder().decode(du.stdout).trim().split("\n").at(-1)!);
    const isKnown = du.success ? total >= 0 : du.code === 1 && total > 0;
    return isKnown ? total : undefined;
  };
  const bytes = await measure(WORK_PATTERNS);
  if (bytes || signal.aborted) return bytes;
  // Try again without the patterns: they can match one of the given paths, and they make the `du`
  // of the Rust coreutils crash at a name that is not UTF-8.
  return await measure([]);
}

/** Whether the folder has any entry that counts as data. */
export async function hasEntries(folder: string): Promise<boolean> {
  for await (const { name } of Deno.readDir(folder)) if (isDataEntry(name)) return true;
  return false;
}

/** The operating system's error text for a full disk, as programs print it. */
export const DISK_FULL = "No space left on device";
