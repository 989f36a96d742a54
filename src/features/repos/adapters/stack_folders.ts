import type { FoundStacks } from "../repo.model.ts";

const COMPOSE_FILE = /^(docker-)?compose\.ya?ml$|^docker-stack\.yml$/;

/**
 * Finds the stacks in a repository, given the paths of all its files. Each folder with a compose
 * file is one stack, which includes all its subfolders. Hidden folders are skipped, because they
 * are for other programs.
 */
export function stackFolders(
  paths: readonly string[],
  { repo, path = "" }: { readonly repo: string; readonly path?: string | undefined },
): FoundStacks {
  const root = path.split("/").filter((part) => part !== "" && part !== ".").join("/");
  const folders = new Set<string>();
  for (const file of paths) {
    const parts = file.split("/");
    const name = parts.pop()!;
    const folder = parts.join("/");
    const isBelow = root === "" || folder === root || folder.startsWith(`${root}/`);
    const inside = folder.slice(root.length);
    if (!isBelow || /(^|\/)\./.test(inside) || !COMPOSE_FILE.test(name)) continue;
    folders.add(folder);
  }
  const isInner = (folder: string) =>
    folder !== "" &&
    [...folder.matchAll(/^|\//g)].some(({ index }) => folders.has(folder.slice(0, index)));
  const own = [...folders].sort().filter((folder) => !isInner(folder));
  const byName = Map.groupBy(
    own,
    (folder) => folder === root ? repo : folder.split("/").at(-1)!,
  );
  const stacks = [...byName].map(([name, [folder = "", ...others]]) =>
    others.length === 0 ? { name, folder } : {
      name,
      folder,
      problem: `the folders ${[folder, ...others].join(", ")} would all be this stack: rename them`,
    }
  );
  return { stacks, inner: [...folders].filter(isInner).sort() };
}
