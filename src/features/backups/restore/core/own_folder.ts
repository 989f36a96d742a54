/**
 * Recognizes a project's own folder for `fleet stack checkout`. A deployment from a path is not
 * enough, because it can have come from a checkout, whose `./data` is not the app's data.
 */
import { STACKS_FOLDER } from "@/src/model/containers/bind_settings.ts";
import { cleanPath, overlaps, writtenSources } from "@/src/model/data/task_data.ts";
import { unpack } from "@/src/model/project_files/packed_files.ts";
import type { View } from "@/src/model/view.ts";
import type { OwnFolder } from "@/src/features/stacks/read/checkout.model.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import { contentOf, storedVersions } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { isWithin } from "./project_plan.ts";
import type { Project } from "../../records/core/stored_project.ts";

/**
 * Undefined unless `given` is the project's own folder, or the checkout's root above it.
 * @param projectPath the project's path in the checkout
 */
export function ownFolder(
  view: View,
  project: Project,
  given: string,
  projectPath: string,
): OwnFolder | undefined {
  const versions = storedVersions(view, project.stack);
  const ending = projectPath && `/${projectPath}`;
  const folder = [given, given + ending]
    .find((path) => path.endsWith(ending) && isOwnPath(project, versions, path));
  if (folder === undefined) return undefined;

  const Root = folder.slice(0, folder.length - ending.length);
  const inCheckout = (path: string): string[] =>
    isWithin(path, Root) ? [path.slice(Root.length + 1)] : [];
  const written = project.state.Services.flatMap(({ TaskTemplate }) =>
    writtenSources(TaskTemplate)
  );
  const lastOnDisk = versions.find(({ Folder }) =>
    Folder?.Path === folder && Folder.Origin?.OnDisk
  );
  return {
    Root,
    DataPaths: [...new Set(written)].flatMap(inCheckout),
    Dropped: droppedFiles(view, project.version, versions)
      .map((relative) => cleanPath(`${folder}/${relative}`))
      .filter((path) => !written.some((data) => overlaps(data, path)))
      .flatMap(inCheckout),
    Access: (lastOnDisk?.Folder?.Origin?.OnDisk?.Access ?? [])
      .flatMap((access) => inCheckout(access.Path).map((Path) => ({ ...access, Path }))),
    IsMerged: project.Folder.Origin?.OnDisk?.IsMerged === true,
  };
}

function isOwnPath({ state }: Project, versions: readonly Version[], folder: string): boolean {
  // Data in fleet's own folder for the stack stays there, wherever the project is.
  const projectData = state.Data.filter(({ Path, Source }) =>
    Path !== undefined && !isWithin(Source, STACKS_FOLDER)
  );
  if (projectData.length === 0) return versions.some(({ Folder }) => Folder?.Path === folder);
  return projectData.every(({ Path, Source }) => Source === cleanPath(`${folder}/${Path}`));
}

/** The files that the newest version's mounted folders have lost, relative to the project. */
function droppedFiles(view: View, newest: Version, versions: readonly Version[]): string[] {
  const trusted = versions.filter(({ Folder }) => Folder?.Origin?.IsTrusted);
  return (newest.Folder?.Paths ?? []).flatMap(({ Relative, Parts, State }) => {
    if (!Relative || (Parts.length === 0 && State !== "empty")) return [];
    const present = filesAt(view, newest, Relative);
    if (!present) return [];
    const former = new Set(trusted.flatMap((version) => filesAt(view, version, Relative) ?? []));
    return [...former.difference(new Set(present))].sort().map((name) => `${Relative}/${name}`);
  });
}

/** The files in a version's copy of a mounted folder. Undefined if the copy is gone. */
function filesAt(view: View, version: Version, relative: string): string[] | undefined {
  const { Parts = [] } = version.Folder?.Paths?.find(({ Relative }) => Relative === relative) ?? {};
  const packed = contentOf(view, version, Parts);
  if (packed === undefined) return undefined;
  if (packed === "") return [];
  return unpack(Uint8Array.fromBase64(packed))
    .filter(({ kind, path }) => kind !== "folder" && path !== "").map(({ path }) => path);
}
