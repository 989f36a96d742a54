import { createHash } from "node:crypto";
import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { submoduleUrl, webAddressOf } from "../core/addresses.ts";
import { fillTree, gitIn, listFiles, type WorkTree } from "./work_tree.ts";

/** Nested submodules count too. */
const MAX_SUBMODULES = 100;

interface Submodule {
  readonly path: string;
  readonly commit: string;
  readonly url: string | undefined;
}

/**
 * Fills the folders of all submodules of `root`, whose `folder` must be a real path.
 * @throws FleetError that names the submodule
 */
export async function fillSubmodules(root: WorkTree): Promise<void> {
  const store = `${root.data}/submodules`;
  await Deno.mkdir(store, { recursive: true });
  const trees = [root];
  for (const parent of trees) {
    for (const { path, commit, url } of await submodulesOf(parent)) {
      const folder = `${parent.folder}/${path}`;
      const name = folder.slice(root.folder.length + 1);
      if (url === undefined) {
        throw new FleetError(
          "invalid",
          `submodule ${name} has no address: add it to .gitmodules, or remove it with git rm --cached`,
        );
      }
      let hint = "";
      try {
        if (trees.length > MAX_SUBMODULES) {
          throw new FleetError("invalid", `fleet fetches at most ${MAX_SUBMODULES} submodules`);
        }
        if (await Deno.realPath(folder) !== folder) {
          throw new FleetError("invalid", "its folder is a symlink");
        }
        const data = `${store}/${createHash("sha256").update(name).digest("hex")}`;
        const tree = { ...root, url: submoduleUrl(parent.url, url), commit, folder, data };
        const { host } = webAddressOf(root.url);
        if (webAddressOf(tree.url).host !== host) hint = `; fleet gives its login only to ${host}`;
        await fillTree(tree, (isRetry) => ensureCommit(tree, isRetry));
        trees.push(tree);
      } catch (error) {
        throw new FleetError(
          kindOf(error),
          `submodule ${name}: ${
            messageOf(error)
          }${hint}; "update = none" in .gitmodules leaves it out`,
        );
      }
    }
  }
  for (const { name } of await Array.fromAsync(Deno.readDir(store))) {
    const path = `${store}/${name}`;
    if (!trees.some(({ data }) => data === path)) await Deno.remove(path, { recursive: true });
  }
}

async function ensureCommit(tree: WorkTree, isRetry: boolean): Promise<void> {
  const { url, commit } = tree;
  const isHere = (): Promise<boolean> =>
    gitIn(tree, "cat-file", "-e", commit).then(() => true, () => false);
  if (await isHere()) return;
  // Some servers give out a commit only as a part of a branch or tag.
  const wanted = isRetry
    ? ["--tags", "--", url, "+refs/heads/*:refs/remotes/origin/*"]
    : ["--depth=1", "--no-tags", "--", url, commit];
  await gitIn(tree, "fetch", "--quiet", "--no-recurse-submodules", ...wanted);
  if (await isHere()) return;
  throw new FleetError("unavailable", `its server lacks the commit ${commit}: push it`);
}

async function submodulesOf(tree: WorkTree): Promise<Submodule[]> {
  const entries = await listFiles(tree, "--stage");
  const links = entries.filter((entry) => entry.startsWith("160000 "));
  const isDescribed = links.length > 0 && entries.some((entry) => entry.endsWith("\t.gitmodules"));
  const text = isDescribed
    ? await gitIn(tree, "config", "--no-includes", "--blob=HEAD:.gitmodules", "--list", "-z")
    : "";
  const settings = new Map(text.split("\0").map((line) => line.split("\n", 2) as [string, string]));
  const sections = new Map(
    [...settings].filter(([key]) => key.endsWith(".path")).map((
      [key, path],
    ) => [path, key.replace(/\.path$/, "")]),
  );
  return links.flatMap((link) => {
    const [, commit = "", path = ""] = /^\d+ (\w+) \d\t(.*)$/s.exec(link) ?? [];
    const setting = (key: string): string | undefined =>
      settings.get(`${sections.get(path)}.${key}`);
    return setting("update") === "none" ? [] : [{ path, commit, url: setting("url") }];
  });
}
