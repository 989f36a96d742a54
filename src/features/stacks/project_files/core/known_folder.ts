/**
 * Finds the folder that a relative path such as `./data` has meant before, so that a deployment
 * does not overlook its data.
 */
import type { Bind } from "@/src/core/stack/project_files/project_paths.ts";
import { cleanPath, isFolder } from "@/src/model/data/task_data.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import {
  currentFirstNode,
  currentMount,
  currentSpec,
  isInStackFolder,
  type Surroundings,
} from "./surroundings.ts";

/** The `./` or `../../` at the start of a relative path. */
const LEADING_DOTS = /^(\.\.?(\/|$))+/;

/** A folder that the stack has used: its path, and the name of its node if that is known. */
export interface KnownFolder {
  readonly Name: string;
  readonly Node: string | undefined;
}

type PathHistory =
  | { readonly kind: "known"; readonly folder: KnownFolder }
  | { readonly kind: "new" };

const NEW: PathHistory = { kind: "new" };

/**
 * Tells which folder the mount's relative path has meant in earlier deployments.
 * @param inStackFolder where this path would be in the folder that fleet keeps for the stack
 */
export function historyOfPath(
  bind: Bind,
  inStackFolder: string,
  around: Surroundings,
): PathHistory {
  const relative = bind.path.relative!;
  // Each deployment lists the relative paths (`Path`) with their folders (`Source`).
  const listed = (around.folders ?? []).filter(({ Path }) => Path !== undefined);
  const entry = listed.find(({ Path }) => Path === relative) ??
    listed.find(({ Path }) => isBelow(relative, Path!));
  if (entry) {
    const rest = relative.slice(entry.Path!.length);
    return { kind: "known", folder: { Name: entry.Source + rest, Node: entry.Node } };
  }
  const service = stackService(around.stack, bind.service);
  const target = cleanPath(bind.use.target ?? "");
  const hadOtherPath = listed.some(({ Service, Target }) =>
    Service === service && Target === target
  );
  // The person has changed the path of this mount in the file.
  if (hadOtherPath) return NEW;
  return guessFromEnding(bind, inStackFolder, around);
}

/**
 * For a path that is not in the list, a folder of the service counts if it ends like the path, as
 * `/srv/shop/data` does for `./data` or `../data/`.
 */
function guessFromEnding(bind: Bind, inStackFolder: string, around: Surroundings): PathHistory {
  const ending = bind.path.relative!.replace(LEADING_DOTS, "/").replace(/\/$/, "");
  const candidates = currentSpec(bind, around)
    ? mountedFolders(bind, around)
    : foldersOfRemovedService(bind, around);
  const folder = candidates.find(({ Name }) =>
    Name === inStackFolder || (!isInStackFolder(Name, around) && Name.endsWith(ending))
  );
  return folder ? { kind: "known", folder } : NEW;
}

/** Compares two relative paths. `../..` begins with `..`, but is not below it. */
function isBelow(path: string, parent: string): boolean {
  return path.startsWith(`${parent}/`) && !path.slice(parent.length).startsWith("/..");
}

/** The folder that the running service mounts at the same place in its container, if any. */
function mountedFolders(bind: Bind, around: Surroundings): KnownFolder[] {
  const Name = currentMount(bind, around)?.Source;
  return Name === undefined ? [] : [{ Name, Node: currentFirstNode(bind, around) }];
}

/**
 * The folders that the service used until its removal, as by `fleet down`. The records do not say
 * where it mounted them, so those that belong to its other mounts are left out.
 */
function foldersOfRemovedService(bind: Bind, around: Surroundings): KnownFolder[] {
  const firstReplica = `${stackService(around.stack, bind.service)}.1`;
  const otherSources = bind.entry.volumes!.filter((use) => use !== bind.use)
    .map((use) => use.source);
  const folders = around.used.filter(({ Name, UsedBy }) =>
    isFolder(Name) && UsedBy?.includes(firstReplica) && !otherSources.includes(Name)
  );
  return folders.filter(({ Name }) =>
    !folders.some((other) => isDeeperNamesake(Name, other.Name, bind.path.relative!))
  );
}

/**
 * Whether `path` lies deeper in the project in which `other` is the folder `relative`. For example,
 * `/app/db/data` and `/app/data` both end like `./data`, but only the shorter path is meant.
 */
function isDeeperNamesake(path: string, other: string, relative: string): boolean {
  const ending = relative.slice(1);
  if (path.length <= other.length || !other.endsWith(ending)) return false;
  const projectFolder = other.slice(0, other.length - ending.length);
  return path.startsWith(`${projectFolder}/`);
}
