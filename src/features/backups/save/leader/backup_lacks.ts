/**
 * Finds what a stack would need on a new machine besides its backup: read-only mounts, edited
 * project files, build sources and images that no registry has. The result of a stack's backup
 * lists these "lacks", so that a person can save them by other means.
 */
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import { cleanPath, isDataName, isFolder, writtenSources } from "@/src/model/data/task_data.ts";
import { isOnNoNode, type Lack } from "../../records/model/project_folder.ts";
import type { StackState } from "../../records/model/stack_backup.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { NO_NEEDS } from "@/src/core/stack/load/unread_files.ts";
import { clusterImage, IMAGE_REGISTRY } from "@/src/model/images/cluster_image.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { hollowFolders } from "@/src/model/project_files/hollow_folders.ts";
import { matchingOriginals } from "@/src/model/project_files/originals.ts";
import {
  contentDigest,
  entriesOfCopy,
  packedMounts,
} from "@/src/model/project_files/packed_files.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import type { JobLink } from "@/src/features/volumes/jobs/job_link.calls.ts";
import { FILE_CALLS } from "@/src/features/stacks/project_files/model/file_calls.ts";

/** The limit for each kind, because a result must fit in one entry of the Raft log. */
const MAX_LACKS = 30;
const EDITED = FILE_CALLS["project-edited"];
/** Further paths of a stack are not compared. */
const MAX_PATHS = 100;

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

/** A folder that a service needs for its build, or once its profile is turned on. */
interface SourceFolder {
  readonly kind: "build" | "profile";
  readonly service: string;
  readonly path: string;
}

/**
 * The folders with the sources of builds, which no backup has. A version without `Unshown` also
 * lacks the variables and env files of inactive profiles.
 */
async function sourceFolders(
  run: JobRun,
  stack: string,
  { Version: version }: StackState,
): Promise<SourceFolder[]> {
  const Folder = version?.Folder;
  // A project on a laptop or in Git is on no node, so the loss of a node does not take its files.
  if (!Folder || isOnNoNode(version)) return [];
  // Parsing the project takes a child process. This search of its text saves that for most stacks.
  const text = JSON.stringify([version.File, version.Project?.Files]);
  if (!["build", "profiles", IMAGE_REGISTRY].some((word) => text.includes(word))) return [];
  const { pathIn } = await import("../../records/core/stored_project.ts");
  // `NO_NEEDS` parses the project without requiring any service's files, such as its `env_file`.
  const project = await run.readProject?.(stack, version, NO_NEEDS).catch(() => {});
  const sourceFolder = (kind: SourceFolder["kind"], key: string, path: string): SourceFolder => ({
    kind,
    service: stackService(stack, key),
    path: pathIn({ Folder }, path),
  });
  const builds = Object.entries(project?.file.services ?? {}).flatMap(([key, service]) => {
    const { build, image = "" } = service;
    if (build) return isFolder(build.context) ? [sourceFolder("build", key, build.context)] : [];
    // A merged text has lost the `build` section, and only names the image that was built.
    return clusterImage(image) ? [sourceFolder("build", key, ".")] : [];
  });
  if (Folder.Origin?.OnDisk?.Unshown) return builds;
  // `inactive` names the services whose profile is off. `.` is the project's folder.
  const profiles = project?.inactive?.map((key) => sourceFolder("profile", key, ".")) ?? [];
  return [...builds, ...profiles];
}

/** A copy in the backup, with the node and the path of its original. */
interface SavedCopy {
  readonly nodeId: string;
  readonly path: string;
  /** The content in base64, split over the secrets that hold it. */
  readonly pieces: readonly string[];
  /** True for the archive of a mounted file or folder, and false for a plain secret or config. */
  readonly isPacked: boolean;
  readonly hollow: readonly string[];
}

/**
 * The paths of the originals whose content differs from their copies in the backup `state`. A
 * container sees such an edit at once, but the backup has only the copy that was last deployed. If
 * a node does not answer, the result has only the paths that were found until then.
 */
export async function editedOriginals(link: JobLink, state: StackState): Promise<string[]> {
  const copies = state.Services.flatMap((spec) => savedCopies(link.store, state, spec));
  const edited: string[] = [];
  try {
    for (const { nodeId, path, pieces, isPacked, hollow } of copies.slice(0, MAX_PATHS)) {
      const digest = await contentDigest(entriesOfCopy(pieces.join(""), isPacked));
      const isEdited = await callNode(link, nodeId, EDITED, { path, digest, hollow }, link);
      if (isEdited) edited.push(path);
    }
  } catch {
    // The data is saved by now, so a silent node must not fail the backup.
  }
  return edited;
}

function savedCopies(view: View, state: StackState, spec: ServiceSpec): SavedCopy[] {
  const originals = view.byName("service", spec.Name ?? "")?.Originals;
  if (!originals) return [];
  const container = spec.TaskTemplate?.ContainerSpec;
  const packed = packedMounts(container);
  return matchingOriginals(originals, container).flatMap(({ Source, Target, CopyID = "" }) => {
    const ids = packed.get(Target) ?? [CopyID];
    const pieces = ids.map((id) => state.Files.find((file) => file.ID === id)?.Spec?.Data);
    if (!pieces.every((piece) => piece !== undefined)) return [];
    const hollow = hollowFolders(container, { Source, Target });
    return { nodeId: originals.NodeID, path: Source, pieces, isPacked: packed.has(Target), hollow };
  });
}
