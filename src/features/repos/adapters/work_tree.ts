import { FleetError, kindOf, messageOf, withCause } from "@/src/base/errors.ts";
import { requireProgram } from "@/src/base/installed.ts";
import { git, type Variables } from "./run_git.ts";

/** These settings override a repository's `.lfsconfig`, which could leave pointers in place. */
const WITH_LFS = [
  "filter.lfs.process=git-lfs filter-process",
  "filter.lfs.required=true",
  "lfs.fetchinclude=",
  "lfs.fetchexclude=",
  "lfs.skipdownloaderrors=false",
  "lfs.transfer.maxretries=2",
].flatMap((setting) => ["-c", setting]);

/** A commit with many new files arrives as a pack, which only a repack can drop. */
const MAX_PACKS = 4;

/** The files of one repository or submodule on this manager. */
export interface WorkTree {
  readonly url: string;
  readonly commit: string;
  readonly folder: string;
  /** The git directory. It is outside of all files that stacks can read. */
  readonly data: string;
  readonly variables: Variables;
  readonly signal: AbortSignal;
}

export function gitIn(
  { folder, data, variables, signal }: WorkTree,
  ...args: string[]
): Promise<string> {
  // git-lfs installs hooks unasked.
  const own = [`--git-dir=${data}`, `--work-tree=${folder}`, "-c", "core.hooksPath=/dev/null"];
  return git([...own, ...args], variables, signal, folder);
}

export async function listFiles(tree: WorkTree, ...args: string[]): Promise<string[]> {
  return (await gitIn(tree, "ls-files", "-z", ...args)).split("\0").filter((line) => line !== "");
}

/** Leaves an empty folder. An existing folder keeps its mode, and a new one is private. */
async function ensureEmpty(folder: string): Promise<void> {
  await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
  for (const { name } of await Array.fromAsync(Deno.readDir(folder))) {
    await Deno.remove(`${folder}/${name}`, { recursive: true });
  }
}

/** Replaces the folder's content with the files of the commit, which `fetch` must get. */
export async function fillTree(
  tree: WorkTree,
  fetch: (isRetry: boolean) => Promise<unknown>,
): Promise<void> {
  const get = async (isRetry: boolean): Promise<void> => {
    // git would leave the files of removed submodules, and the modes of existing files.
    await ensureEmpty(tree.folder);
    await gitIn(tree, "init", "--quiet", "--template=");
    await fetch(isRetry);
    await gitIn(tree, "reset", "--quiet", "--hard", tree.commit);
  };
  await get(false).catch(async (error: unknown) => {
    // Delete everything and retry, because a killed git process leaves lock files and perhaps
    // incomplete objects.
    if (tree.signal.aborted) throw error;
    await ensureEmpty(tree.data);
    await get(true);
  });
  await maybeFetchLargeFiles(tree);
  await forgetOldCommits(tree);
}

/** By itself, git would keep the files of thousands of commits. The next commit tries again. */
async function forgetOldCommits(tree: WorkTree): Promise<void> {
  const packing = ["-c", `gc.autoPackLimit=${MAX_PACKS}`, "-c", "gc.autoDetach=false"];
  try {
    await gitIn(tree, "reflog", "expire", "--expire=now", "--all");
    await gitIn(tree, "prune", "--expire=now");
    await gitIn(tree, ...packing, "gc", "--auto", "--quiet", "--prune=now");
  } catch {
    tree.signal.throwIfAborted();
  }
}

/** Replaces the pointers of Git LFS with their files. Other repositories need no git-lfs. */
async function maybeFetchLargeFiles(tree: WorkTree): Promise<void> {
  if ((await listFiles(tree, ":(attr:filter=lfs)")).length === 0) return;
  requireProgram("git-lfs");
  const run = (...args: string[]): Promise<string> =>
    gitIn(tree, ...WITH_LFS, "-c", `remote.origin.url=${tree.url}`, ...args);
  try {
    await run("lfs", "fetch", "origin", tree.commit);
    // Without its index, git writes all files again. `git lfs checkout` can follow symlinks.
    await Deno.remove(`${tree.data}/index`);
    await run("reset", "--quiet", "--hard", tree.commit);
    await run("lfs", "prune");
  } catch (error) {
    // An address of a download can hold a login or a signature, and every viewer sees this error.
    const reason = messageOf(error).replace(/(?<=:\/\/)[^\s/]*@|\?\S+/g, "");
    throw new FleetError(kindOf(error), withCause("the files of Git LFS were not fetched", reason));
  }
}
