/**
 * Finds the folders that have moved since a backup, as with their project. A restore uses today's
 * folders, because the app would otherwise run apart from its project.
 */
import { isReady } from "@/src/core/data/location/reach.ts";
import { commonMounts, innerMounts, isFolder, isInside } from "@/src/model/data/task_data.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import { storedStack, versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { servicesOf, stackDatasets } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { isOnNoNode } from "../../records/model/project_folder.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import type { StackRecord } from "../../records/model/stack_backup.ts";
import type { PathMove } from "../../records/model/data_job.ts";

/** The path after the innermost of the `moves` that covers it. */
export function movedPath(moves: readonly PathMove[], path: string): string {
  const [move] = moves.filter(({ From }) => isInside(`${path}/`, From))
    .sort((a, b) => b.From.length - a.From.length);
  return move ? move.To + path.slice(move.From.length) : path;
}

/**
 * Where the project's folder and each of the record's paths are today, also those that stay. Empty
 * if nothing has moved. A removed stack has no project, and so comes back at its old paths.
 */
export function movesSince(view: View, record: StackRecord): PathMove[] {
  const present = versionInUse(view, record.Stack);
  if (!present) return [];
  const project = projectMoves(record.State.Version, present);
  const listed = listedMoves(view, record);
  if (project.length + listed.length === 0) return [];
  const inUse = new Set([
    ...servicesOf(view, record.Stack).flatMap(({ Spec }) => mountedNames(Spec)),
    ...stackDatasets(view, record.Stack).map(({ name }) => name),
  ]);
  const today = (path: string): string => {
    const listedPath = movedPath(listed, path);
    if (listedPath !== path) return listedPath;
    // A deployment from a checkout gives the project another folder, and leaves the data in place.
    if (inUse.has(path)) return path;
    const inProject = movedPath(project, path);
    return inUse.has(inProject) || !isStillThere(view, record.Stack, path) ? inProject : path;
  };
  const paths = pathsOf(record);
  // Two folders of the backup must not become one.
  const moves = paths.map((From) => ({
    From,
    To: paths.includes(today(From)) ? From : today(From),
  }));
  return [...moves, ...project];
}

/** Leaves out the snapshots of a folder's old path, if others have that folder at its present path. */
export function withoutOldPaths(view: View, snapshots: readonly Snapshot[]): Snapshot[] {
  const saved = new Set(snapshots.map(({ Volume }) => Volume));
  return snapshots.filter(({ Stack = "", Volume }) =>
    !laterPaths(view, Stack, Volume).some((path) => saved.has(path))
  );
}

/** Where the stack's folder has moved from this path. Empty while a service mounts the path. */
export function laterPaths(view: View, stack: string, folder: string): string[] {
  if (servicesMounting(view, folder).length > 0) return [];
  return (storedStack(view, stack)?.Data ?? [])
    .flatMap(({ Source, Earlier }) => Earlier?.includes(folder) ? [Source] : []);
}

/** A client names the folder, so it counts only if that person may write to the hosts. */
export function projectMoves(then: Version | undefined, now: Version): PathMove[] {
  if (!then?.Folder || !now.Folder?.Origin?.IsTrusted) return [];
  if (isOnNoNode(then) || isOnNoNode(now) || then.Folder.Path === now.Folder.Path) return [];
  return [{ From: then.Folder.Path, To: now.Folder.Path }];
}

/** The relative paths, such as `./data`, that mean another folder today. */
function listedMoves(view: View, { Stack, State }: StackRecord): PathMove[] {
  // Both lists have their newest entries first.
  const present = storedStack(view, Stack)?.Data ?? [];
  return [...Map.groupBy(State.Data, ({ Path }) => Path)].flatMap(([relative, [saved]]) => {
    if (relative === undefined) return [];
    const To = present.find(({ Path }) => Path === relative)?.Source;
    return To === undefined || To === saved!.Source ? [] : [{ From: saved!.Source, To }];
  });
}

export const mountedNames = ({ TaskTemplate }: ServiceSpec): string[] =>
  [...commonMounts(TaskTemplate), ...innerMounts(TaskTemplate)].map(({ name }) => name);

function pathsOf({ State, Parts, LeftOut }: StackRecord): string[] {
  const names = [
    ...Parts.map(({ Name }) => Name),
    ...LeftOut,
    ...State.Services.flatMap(mountedNames),
    ...State.Data.map(({ Source }) => Source),
  ];
  return [...new Set(names)].filter(isFolder);
}

/** Whether a node still has files at the path, and they are of no other app. */
function isStillThere(view: View, stack: string, path: string): boolean {
  const places = view.get("volume", path)?.Places ?? [];
  return places.some(({ NodeID, GoneAt, Users = [] }) =>
    !GoneAt && isReady(view, NodeID) && Users.every(({ Stack }) => Stack === stack)
  );
}
