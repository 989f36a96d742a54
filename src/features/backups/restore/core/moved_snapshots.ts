/**
 * Gives snapshots and set-aside data the present paths of their folders, for a restore of volumes.
 * Such a restore has no record, so the stacks' own histories say what has moved.
 */
import { isFolder } from "@/src/model/data/task_data.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import type { View } from "@/src/model/view.ts";
import {
  stackNames,
  storedStack,
  storedVersions,
  versionInUse,
} from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import { earlierPaths } from "../../records/model/stack_backup.ts";
import { pathsReadBy } from "../../schedules/core/project_parts.ts";
import { mountedNames, movedPath, projectMoves } from "./moved_project.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import type { PathMove } from "../../records/model/data_job.ts";

export interface FolderMove extends PathMove {
  readonly Stack: string;
}

/** The folders that stacks use today, once for each path at which they were before. */
export const folderMoves = (view: View): FolderMove[] =>
  stackNames(view).flatMap((stack) => movesOfStack(view, stack));

function movesOfStack(view: View, Stack: string): FolderMove[] {
  const present = versionInUse(view, Stack);
  if (!present) return [];
  const waysBack = storedVersions(view, Stack).flatMap((then) => projectMoves(then, present))
    .map(({ From, To }) => ({ From: To, To: From }));
  const mounted = servicesOf(view, Stack)
    .flatMap((service) => [...mountedNames(service.Spec), ...pathsReadBy(service)]);
  const inUse = mounted.length > 0 ? mounted : deployedPaths(view, present);
  return [...new Set(inUse)].filter(isFolder).flatMap((To) => {
    const inFormerFolders = waysBack.map((wayBack) => movedPath([wayBack], To));
    const before = new Set([...earlierPaths(view, Stack, To), ...inFormerFolders]);
    return [...before].filter((path) => !inUse.includes(path)).map((From) => ({ Stack, From, To }));
  });
}

/** What a stack that is down will mount again. */
function deployedPaths(view: View, { Stack, Folder }: Version): string[] {
  // The list has the newest entries first.
  const listed = Map.groupBy(storedStack(view, Stack)?.Data ?? [], ({ Path }) => Path);
  const newest = [...listed.values()].map(([entry]) => entry!);
  return [...newest, ...Folder?.Paths ?? []].map(({ Source }) => Source);
}

/** Renames the snapshots of moved folders. `SavedAs` keeps the name that the repository knows. */
export function withPresentPaths(
  view: View,
  snapshots: readonly Snapshot[],
  moves: readonly FolderMove[] = folderMoves(view),
): Snapshot[] {
  return snapshots.map((snapshot) => {
    const { Volume, With, Missing } = snapshot;
    const names = [Volume, ...With ?? []];
    // Two folders of the snapshot must not become one.
    const own = moves.filter((move) => !names.includes(move.To) && isOfMove(view, snapshot, move));
    const today = (name: string): string => own.find(({ From }) => From === name)?.To ?? name;
    return {
      ...snapshot,
      ...(today(Volume) !== Volume && { Volume: today(Volume), SavedAs: Volume }),
      ...(With && { With: With.map(today) }),
      ...(Missing && { Missing: Missing.map(today) }),
    };
  });
}

/** Another app can have used the old path too. */
function isOfMove(view: View, { Stack, Slots }: Snapshot, move: FolderMove): boolean {
  if (Stack !== undefined) return Stack === move.Stack;
  if (!Slots) return isVacated(view, move);
  return [...usersOf(view, move.From), ...usersOf(view, move.To)]
    .some((user) => user.Stack === move.Stack && Slots.includes(user.Slot));
}

/** Whether no other app has or had the old path. */
const isVacated = (view: View, { Stack, From }: FolderMove): boolean =>
  servicesMounting(view, From).length === 0 &&
  usersOf(view, From).every((user) => user.Stack === Stack);

const usersOf = (view: View, name: string) =>
  (view.get("volume", name)?.Places ?? []).flatMap(({ Users = [] }) => Users);

/** Today's path of a folder that a person has named by an old one. */
export const presentName = (view: View, name: string, moves: readonly FolderMove[]): string =>
  moves.find((move) => move.From === name && isVacated(view, move))?.To ?? name;
