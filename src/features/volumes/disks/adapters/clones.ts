/**
 * Clones files with `cp --reflink`: the copies share their blocks with the originals, so they take
 * little time and no room. The caller must run rsync afterwards, which adds what is missing.
 */
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { removeTree } from "./folders.ts";
import { type BytePath, bytePath, packed } from "./byte_paths.ts";
import { removeInside } from "./inside_paths.ts";
import { walk } from "./walk.ts";
import { outputOf } from "@/src/adapters/host/child_output.ts";

/** A folder, and the folder of its copy. */
interface CopyPaths {
  readonly from: string;
  readonly to: string;
}

/**
 * Replaces the whole copy. The copy can lie inside the data, in one of fleet's temporary folders at
 * its top. So the top entries are listed with `walk`, which skips those folders.
 */
export async function cloneAll(folders: CopyPaths, signal: AbortSignal): Promise<void> {
  await removeTree(folders.to);
  await Deno.mkdir(folders.to, { recursive: true, mode: 0o700 });
  const root = bytePath(folders.from);
  const paths: BytePath[] = [];
  await walk([root], { maxDepth: 1, signal }, ({ path }) => {
    if (path !== root) paths.push(path.slice(root.length + 1));
  });
  await clone(folders, paths, signal);
}

/**
 * Replaces the copies of the plain files among these paths, which begin with `./`.
 * Returns false if any of them was not cloned.
 */
export async function cloneFiles(
  folders: CopyPaths,
  listed: readonly BytePath[],
  signal: AbortSignal,
): Promise<boolean> {
  const root = bytePath(folders.from);
  const paths: BytePath[] = [];
  const isFullyListed = await walk(
    listed.map((path) => root + path.slice(1)),
    { maxDepth: 0, only: ["-type", "f"], signal },
    ({ path }) => paths.push(path.slice(root.length + 1)),
  );
  await removeInside(folders.to, paths.map((path) => `./${path}`), signal);
  return isFullyListed && await clone(folders, paths, signal);
}

/** Clones the relative paths. Returns whether `cp` has succeeded. */
async function clone(
  { from, to }: CopyPaths,
  paths: readonly BytePath[],
  signal: AbortSignal,
): Promise<boolean> {
  signal.throwIfAborted();
  const options = ["-a", "--reflink=always", "--parents"];
  const child = new MeasuredCommand("xargs", {
    args: ["-0", "-r", "cp", ...options, "-t", to, "--"],
    cwd: from,
    stdin: "piped",
    stdout: "piped",
    stderr: "null",
    signal,
  }).spawn();
  ReadableStream.from([packed(paths)]).pipeTo(child.stdin).catch(() => {});
  // The output ends only with cp, which outlives a killed xargs.
  const { success } = await outputOf(child);
  signal.throwIfAborted();
  return success;
}
