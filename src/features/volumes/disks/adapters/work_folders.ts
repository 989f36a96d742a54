/**
 * Chooses where work folders go, and creates them. A work folder must lie in the data's zone, and
 * should lie where neither containers nor people come across it.
 */
import { basename, dirname, join } from "node:path";
import { exists } from "./folders.ts";
import { isWorkName } from "./work_folder_names.ts";
import { OpenFolder } from "./open_folder.ts";
import { isWithin } from "./byte_paths.ts";
import { nearestFolder, realPath, zoneOf } from "./path_facts.ts";

/** The entries that make a folder a project or the context of a build. */
const PROJECT_FILES = [
  "compose.yaml",
  "compose.yml",
  "docker-compose.yaml",
  "docker-compose.yml",
  "docker-stack.yml",
  "Dockerfile",
  ".dockerignore",
  ".git",
];

/** The parent of a work folder in the zone of `path`. It is inside the data only if it must be. */
export function workParentFor(
  ownFolder: string,
  path: string,
  dataPaths: readonly string[],
  projects: readonly string[] = [],
): string {
  const outside = workParentsOutside(ownFolder, path, dataPaths, projects);
  return outside.find((parent) => zoneOf(parent) === zoneOf(path)) ?? nearestFolder(path);
}

/**
 * The folders that could take a copy of `path`: fleet's own folder, and a folder around `path`.
 * A folder within one of `dataPaths` is left out.
 * @param projects folders that count as projects even if their compose file is missing
 */
export function workParentsOutside(
  ownFolder: string,
  path: string,
  dataPaths: readonly string[],
  projects: readonly string[] = [],
): string[] {
  const candidates = [ownFolder, outsideProjects(nearestFolder(dirname(path)), projects)];
  return candidates.filter((parent) => !dataPaths.some((dataPath) => isWithin(parent, dataPath)));
}

/**
 * The folder around the outermost project that contains `start`, as far as the zone reaches.
 * Without such a project it is `start` itself. In a project, a build would copy old data into its
 * image, and a person would move or delete it.
 */
function outsideProjects(start: string, projects: readonly string[]): string {
  const known = projects.map(realPath);
  const zone = zoneOf(start);
  let parent = start;
  let folder = start;
  while (folder !== "/" && zoneOf(dirname(folder)) === zone) {
    if (known.includes(folder) || isProject(folder)) parent = dirname(folder);
    folder = dirname(folder);
  }
  return parent;
}

const isProject = (folder: string): boolean =>
  PROJECT_FILES.some((name) => exists(join(folder, name)));

export const newWorkPath = (parent: string): string =>
  join(parent, `.fleet-work-${crypto.randomUUID().slice(0, 8)}`);

/**
 * Creates a work folder. Only root can enter it, and its files inherit no access list and no group.
 * The folder around it keeps its modification time.
 */
export function makeWorkFolder(path: string): void {
  using parent = OpenFolder.at(dirname(path));
  const { mtime } = parent;
  using folder = parent.ensure(basename(path));
  parent.mtime = mtime;
  folder.setAttributes(undefined);
  folder.setOwner({ uid: Deno.uid()!, gid: Deno.gid()!, mode: 0o700 });
}

/** The path to delete with a tree: its parent if that is a work folder, or else the tree itself. */
export const treeOrItsWorkFolder = (tree: string): string =>
  isWorkName(basename(dirname(tree))) ? dirname(tree) : tree;
