/**
 * Examines the files and folders that a project's services mount, so that the manager can decide
 * where each of them goes in the cluster. The content of the project's own paths is packed into
 * archives, which are sent with the request.
 */
import type { Remarks } from "@/src/core/stack/yaml/cursor.ts";
import { isSpecialPath, type ProjectPath } from "@/src/core/stack/project_files/project_paths.ts";
import { nameOf } from "@/src/core/stack/naming.ts";
import { rulesOf } from "@/src/core/stack/rules.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { cleanPath, isDataName, isInside } from "@/src/model/data/task_data.ts";
import { pathsBelow } from "@/src/model/project_files/hollow_folders.ts";
import type { FileEnvironment } from "./file_context.ts";
import type { ReadStack } from "./read_compose.ts";

/**
 * Examines the sources of bind mounts. Paths outside the project count only under Compose's rules,
 * and never if they are sockets or devices. `checkout` is set for a deployment from Git, and
 * `remarks` has the parser's notes on how each source was written.
 * @param formerFolder the path that `$PWD` means in a folder of `fleet stack checkout`
 */
export async function readPaths(
  { examinePath, checkout }: FileEnvironment,
  file: StackFile,
  { folder, remarks }: { readonly folder: string; readonly remarks: Remarks },
  formerFolder: string = folder,
): Promise<ProjectPath[]> {
  if (!examinePath) return [];
  const isCompose = rulesOf(file) === "compose";
  const isCheckout = checkout !== undefined;
  const uses = Object.values(file.services).flatMap(({ volumes = [] }) => volumes)
    .filter(({ type, source }) => type === "bind" && source);
  const sources = uses.map(({ source }) => source!);
  const written = uses.filter((use) => !use.read_only).map(({ source }) => source!);
  const isWritten = (source: string): boolean =>
    written.some((other) => other === source || isInside(source, other));
  // The writable folders inside a read-only one are data, and no part of its copy.
  const hollowIn = (source: string): string[] =>
    isWritten(source) ? [] : pathsBelow(source, written);
  const paths: ProjectPath[] = [];
  for (const source of new Set(sources)) {
    const { isRelative = false, isShort = false } = remarks.binds?.get(source) ?? {};
    const isInProject = isRelative || (isCheckout && `${source}/`.startsWith(`${checkout}/`));
    // Only a node can fill in a template such as `{{.Task.Slot}}`, so it is left to the node. A
    // path in a checkout is examined all the same, because no node has the checkout.
    const isTemplate = source.includes("{{");
    const isInCheckout = isInProject && isCheckout;
    if (isTemplate && !isInCheckout) continue;
    if (isInProject) {
      // By Swarm's rules, a mount means a path on the nodes, so its files need no archive.
      const packsContent = isCompose || isCheckout;
      const found = await examinePath(source, packsContent, hollowIn(source));
      paths.push({ ...found, source, isShort, relative: relativeTo(folder, source) });
    } else if (isCompose && !isSpecialPath(source)) {
      const mayTravel = !isCheckout && isOwnFile(source, formerFolder) && !isWritten(source);
      const inFolder = folder + source.slice(formerFolder.length);
      const own = mayTravel ? await examinePath(inFolder, true, hollowIn(source)) : undefined;
      if (own?.state === "filled" && own.packed !== undefined) {
        const relative = relativeTo(formerFolder, source);
        paths.push({ ...own, source, isShort, relative, isAbsolute: true });
        continue;
      }
      // A deployment from Git must not look at the manager's other files.
      const found = isCheckout ? { state: "missing" } as const : await examinePath(source, false);
      paths.push({ ...found, source, isShort });
    }
  }
  return paths;
}

/** Whether an absolute path, such as `$PWD/html`, leads to ordinary files in the project's folder. */
const isOwnFile = (source: string, folder: string): boolean =>
  (source === folder || isInside(source, folder)) && isDataName(source) && !isSpecialPath(source);

/**
 * The names of what inactive profiles mount: the project's own volumes, and the paths in its folder
 * that have files. A path elsewhere may be another app's, as that of a backup tool is.
 */
export async function readInactiveMounts(
  { examinePath, checkout }: FileEnvironment,
  stack: string,
  { folder, inactiveMounts }: Pick<ReadStack, "folder" | "inactiveMounts">,
): Promise<string[]> {
  if (!inactiveMounts || !examinePath || checkout !== undefined) return [];
  const names = Object.entries(inactiveMounts.volumes).map(([key, volume]) =>
    nameOf(stack, key, volume)
  );
  for (const path of inactiveMounts.paths.map(cleanPath)) {
    if (!isInside(path, folder)) continue;
    const { state } = await examinePath(path, false);
    if (state === "filled") names.push(path);
  }
  return names;
}

/** `path` relative to `folder`, beginning with `.` or `..`. */
export function relativeTo(folder: string, path: string): string {
  const base = folder.split("/").filter(Boolean);
  const names = path.split("/").filter(Boolean);
  const firstDifference = base.findIndex((name, i) => name !== names[i]);
  if (firstDifference < 0) return [".", ...names.slice(base.length)].join("/");
  const up = base.slice(firstDifference).map(() => "..");
  return [...up, ...names.slice(firstDifference)].join("/");
}
