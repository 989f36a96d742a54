/**
 * Each version of a stack records the paths that its project has mounted, with the names of the
 * secrets that hold their content (`Parts`). This file writes these records, and reads them back
 * for a rollback or an edit.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ProjectPath } from "@/src/core/stack/project_files/project_paths.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import type { View } from "@/src/model/view.ts";
import type { Source, Version } from "../../records/model/stack.ts";
import { contentOf } from "../../versions/model/stack_lookups.ts";

/** What a version of the stack records of one path. */
export type KeptPath = NonNullable<NonNullable<Source["Folder"]>["Paths"]>[number];

export function toKeptPath(path: ProjectPath, secretNames: readonly string[]): KeptPath {
  return {
    Source: path.source,
    IsShort: path.isShort,
    State: path.state,
    Parts: secretNames,
    ...(path.relative && { Relative: path.relative }),
  };
}

/** The paths of `version` that `file` still mounts, with their content of then. */
export function pathsOfVersion(view: View, version: Version, file: StackFile): ProjectPath[] {
  const mounted = Object.values(file.services)
    .flatMap((entry) => entry.volumes ?? [])
    .map((use) => use.source);
  return (version.Folder?.Paths ?? [])
    .filter((path) => mounted.includes(path.Source))
    .map((path) => fromKeptPath(view, version, path));
}

function fromKeptPath(view: View, version: Version, path: KeptPath): ProjectPath {
  const packed = contentOf(view, version, path.Parts);
  if (packed === undefined) throw lostFile(version, path.Relative ?? path.Source);
  return {
    source: path.Source,
    isShort: path.IsShort,
    state: path.State,
    ...(path.Relative && { relative: path.Relative }),
    ...(packed && { packed }),
  };
}

export const lostFile = (version: Version, path: string): FleetError =>
  new FleetError(
    "not-found",
    `the copy of ${path} in version ${version.Number} of ${version.Stack} was removed or replaced: deploy the project from its folder`,
  );
