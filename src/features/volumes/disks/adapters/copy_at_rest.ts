/** Copies files that no program changes meanwhile, once, with `cp` and with all their attributes. */
import { Buffer } from "node:buffer";
import { dirname } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { OpenFolder } from "./open_folder.ts";
import { pacer } from "./pacer.ts";
import { isDirectory } from "./path_facts.ts";
import { textPath } from "./byte_paths.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { outputOf } from "@/src/adapters/host/child_output.ts";
import { copyCommand, copyListCommand } from "./coreutils.ts";
import { discardTree, removeTree } from "./folders.ts";

/** Replaces `to` with a copy of a folder or file. A copy that fails is removed. */
export async function copyTree(from: string, to: string): Promise<void> {
  await removeTree(to);
  try {
    await runCopy([...await copyCommand(), from, to]);
  } catch (error) {
    await discardTree(to);
    throw error;
  }
}

/**
 * Copies each absolute path, which has one character for each byte, to `root` + path. One run of
 * `cp` keeps the hard links between its paths, and clones files where it can.
 */
export async function copyPaths(
  paths: readonly string[],
  root: string,
  signal: AbortSignal,
): Promise<void> {
  // `cp` runs in `/`, and reads relative paths that each end with a zero byte.
  const input = paths.map((path) => Buffer.from(`${path.slice(1)}\0`, "latin1"));
  await runCopy(await copyListCommand(root), input, signal);
  await copyAttributesOfParents(paths, root);
}

/** @throws FleetError unavailable, with the program's first complaint */
async function runCopy(
  [program, ...args]: readonly string[],
  input: readonly Uint8Array[] = [],
  signal: AbortSignal = new AbortController().signal,
): Promise<void> {
  const cp = new MeasuredCommand(program!, {
    args,
    cwd: "/",
    env: { LC_ALL: "C" },
    stdin: "piped",
    stderr: "piped",
    signal,
  }).spawn();
  ReadableStream.from(input).pipeTo(cp.stdin).catch(() => {});
  const { success, stderr } = await outputOf(cp);
  signal.throwIfAborted();
  if (!success) throw new FleetError("unavailable", Buffer.from(stderr).toString().split("\n")[0]!);
}

/** `cp` creates the parent folders of the copied paths without their extended attributes. */
async function copyAttributesOfParents(paths: readonly string[], root: string): Promise<void> {
  const parents = new Set(paths.map((path) => dirname(textPath(path))));
  const pace = pacer();
  for (const parent of parents) {
    // The loop also visits the folders that it adds, up to `/`.
    parents.add(dirname(parent));
    if (parent === "/" || !isDirectory(parent)) continue;
    using from = OpenFolder.at(parent);
    using to = OpenFolder.at(root + parent);
    to.setAttributes(from);
    await pace();
  }
}
