import { FleetError } from "@/src/base/errors.ts";
import { highestTag } from "../core/tags.ts";
import type { RepoAccess, RepoHead } from "../repo.model.ts";
import { withKeys } from "./git_login.ts";
import { git, type Variables } from "./run_git.ts";
import { fillSubmodules } from "./submodules.ts";
import { fillTree, gitIn, listFiles } from "./work_tree.ts";

const TAGS = "refs/tags/";
/** After the name of an annotated tag, this suffix stands for the tag's commit. */
const PEELED = "^{}";

/**
 * Returns the commit to deploy, and the server's SSH keys if `access` has none yet.
 * @throws FleetError not-found without such a branch or tag, unavailable when git fails
 */
export async function newestCommit(access: RepoAccess, signal: AbortSignal): Promise<RepoHead> {
  return await withKeys(access, async (variables, keys) => {
    const head = await (access.tag === undefined ? branchHead : tagHead)(access, variables, signal);
    const hostKeys = await keys();
    return { ...head, ...(hostKeys === undefined ? {} : { hostKeys }) };
  });
}

/**
 * Checks out `commit` into `folder`, with its submodules and the files of Git LFS. The commit must
 * still be the newest. The git directory is kept next to `folder`.
 * @returns the paths of the commit's files, without the files of submodules
 */
export async function checkOut(
  access: RepoAccess,
  commit: string,
  folder: string,
  signal: AbortSignal,
): Promise<string[]> {
  await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
  const real = await Deno.realPath(folder);
  return await withKeys(access, async (variables) => {
    const { url, tag } = access;
    const ref = tag === undefined
      ? branchRef(access)
      : TAGS + (await tagHead(access, variables, signal)).tag;
    const tree = { url, commit, folder: real, data: `${real}.git`, variables, signal };
    await fillTree(tree, async () => {
      await gitIn(
        tree,
        "fetch",
        "--quiet",
        "--depth=1",
        "--no-tags",
        "--no-recurse-submodules",
        "--",
        url,
        ref,
      );
      if ((await gitIn(tree, "rev-parse", `FETCH_HEAD${PEELED}`)).trim() !== commit) {
        throw new FleetError("unavailable", "a newer commit arrived while the files were read");
      }
    });
    await fillSubmodules(tree);
    return await listFiles(tree);
  });
}

const branchRef = ({ branch }: RepoAccess): string =>
  branch === undefined ? "HEAD" : `refs/heads/${branch}`;

async function branchHead(
  access: RepoAccess,
  variables: Variables,
  signal: AbortSignal,
): Promise<RepoHead> {
  const { url, branch } = access;
  const ref = branchRef(access);
  const commit = refsIn(await git(["ls-remote", "--", url, ref], variables, signal)).get(ref);
  if (commit !== undefined) return { commit };
  throw new FleetError(
    "not-found",
    branch === undefined
      ? "the repository is empty, or its main branch has another name: choose one with --branch"
      : `there is no branch ${branch}`,
  );
}

async function tagHead(
  { url, tag: pattern = "" }: RepoAccess,
  variables: Variables,
  signal: AbortSignal,
): Promise<RepoHead> {
  const args = ["ls-remote", "--tags", "--", url, TAGS + pattern, TAGS + pattern + PEELED];
  const refs = refsIn(await git(args, variables, signal));
  const names = [...refs.keys()].filter((ref) =>
    ref.lastIndexOf(TAGS) === 0 && !ref.endsWith(PEELED)
  );
  const tag = highestTag(names.map((ref) => ref.slice(TAGS.length)), pattern);
  if (tag === undefined) {
    throw new FleetError(
      "not-found",
      `no release has a tag like ${pattern}: push one, or choose others with --tag`,
    );
  }
  return { commit: refs.get(TAGS + tag + PEELED) ?? refs.get(TAGS + tag)!, tag };
}

/** Ids by reference. git also lists references whose names merely end with the requested name. */
function refsIn(listing: string): Map<string, string> {
  return new Map(listing.matchAll(/^([0-9a-f]{40,64})\t(.*)$/gm).map(([, id, ref]) => [ref!, id!]));
}
