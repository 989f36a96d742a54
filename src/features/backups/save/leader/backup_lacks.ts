/**
 * Finds what a stack would need on a new machine besides its backup: read-only mounts, edited
 * project files, build sources and images that no registry has. The result of a stack's backup
 * lists these "lacks", so that a person can save them by other means.
 */
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import { cleanPath, isDataName, isFolder, writtenSources } from "@/src/model/data/task_data.ts";
import type { Lack } from "../../records/model/project_folder.ts";
import type { StackState } from "../../records/model/stack_backup.ts";
import { editedOriginals } from "./edited_originals.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { type SourceFolder, sourceFolders } from "./source_folders.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";

/** The limit for each kind, because a result must fit in one entry of the Raft log. */
const MAX_LACKS = 30;

interface FinishedBackup {
  readonly stack: string;
  /** The stack's services and its deployed version. */
  readonly state: StackState;
  /** The volumes and folders of the backup, each on one node. */
  readonly parts: readonly StackPart[];
  /** The names of unsaved data that another field of the result lists already. */
  readonly named: readonly string[];
  /** The images that neither a registry nor the repository has. */
  readonly images: readonly string[];
}

export async function lacksOf(run: JobRun, backup: FinishedBackup): Promise<Lack[]> {
  const { stack, state, parts, images } = backup;
  const isUnsaved = (path: string): boolean =>
    !parts.some((part) => liesIn(run.store, path, part.Name, part.NodeID));
  const mounts = readOnlyFolders(backup).filter(isUnsaved);
  const sources = (await sourceFolders(run, stack, state)).filter(({ path }) => isUnsaved(path));
  const servicesWith = (kind: SourceFolder["kind"]): string[] =>
    sources.filter((source) => source.kind === kind).map((source) => source.service);
  // These are the project's mounted files that differ from the copies in the backup.
  const edited = (await editedOriginals(run, state)).filter(isUnsaved);
  return [
    ...lacksOfKind("mount", mounts),
    ...lacksOfKind("edit", edited),
    ...lacksOfKind("merged", mergedProjectFolders(state).filter(isUnsaved)),
    ...lacksOfKind("build", servicesWith("build")),
    ...lacksOfKind("profile", servicesWith("profile")),
    ...lacksOfKind("image", images),
  ];
}

function lacksOfKind(Kind: Lack["Kind"], names: readonly string[]): Lack[] {
  return [...new Set(names)].sort().slice(0, MAX_LACKS).map((Name) => ({ Kind, Name }));
}

/** The host's folders that the stack only reads, and that the result does not name yet. */
function readOnlyFolders({ state, named }: FinishedBackup): string[] {
  const templates = state.Services.map((service) => service.TaskTemplate);
  const known = [...named, ...templates.flatMap(writtenSources)];
  return templates
    .flatMap((template) => template?.ContainerSpec?.Mounts ?? [])
    .filter((mount) => mount.ReadOnly)
    .map((mount) => mount.Source ?? "")
    .filter((source) => isFolder(source))
    .map((source) => cleanPath(source))
    .filter((path) => isDataName(path) && !known.includes(path));
}

/** The project's folder, if the version has only one merged text instead of its own files. */
function mergedProjectFolders(state: StackState): string[] {
  const folder = state.Version?.Folder;
  const { IsMerged, Unshown } = folder?.Origin?.OnDisk ?? {};
  return folder && IsMerged && !Unshown ? [folder.Path ?? ""] : [];
}
