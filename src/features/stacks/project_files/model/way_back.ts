/**
 * Decides which originals a service still mounts after a way back. An entry of `Originals` is valid
 * only for the copy with its `CopyID`, so an older spec needs the entries for its older copies. An
 * entry with `NO_COPY` is never mounted.
 */
import {
  copyIds,
  fileTarget,
  isMountable,
  matchingOriginals,
  NO_COPY,
  originalsOfNextTask,
} from "@/src/model/project_files/originals.ts";
import type { Original, Originals } from "@/src/model/project_files/originals_schema.ts";
import { partOf } from "@/src/model/project_files/packed_files.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { makesSameTasks } from "@/src/model/services/significant_spec.ts";

/**
 * The entries that a service gets when it returns from the state `now` to the state `before`. A
 * file that was deployed with other content in between is marked as edited. {@link withoutEdits}
 * gives the service its copies of such files.
 */
export function originalsAfterUndo(before: Originals, now: Originals): Originals {
  const mounted = before.Files.filter(isMountable).map((file) => fileAfterUndo(file, before, now));
  const unmounted = before.Files.filter((file) => !isMountable(file));
  return { ...now, Files: [...mounted, ...unmounted] };
}

/**
 * The entry that replaces `file`, which is one of `before`. A `Target` is a path in the container,
 * and `NodeID` is the node with the project's folder.
 */
function fileAfterUndo(file: Original, before: Originals, now: Originals): Original {
  const later = now.Files.filter((other) => other.Target === file.Target && isMountable(other));
  // The later state mounts nothing at this target, so it shows no edit.
  const wasUnmounted = later.length === 0 && before.NodeID === now.NodeID;
  if (wasUnmounted) return file;
  // If both states know the same copy at this target, the file's content has not changed.
  const unchanged = later.find((other) => standsFor(before, other.Target, other.CopyID));
  // The later entry has the right path, also if the project's folder has moved.
  if (unchanged) return { ...unchanged, CopyID: file.CopyID! };
  // The file was edited. If the project is on another node now, the old path means nothing there.
  return before.NodeID === now.NodeID ? { ...file, IsEdited: true } : { ...file, CopyID: NO_COPY };
}

/** Takes the edits back: the service gets its copies of the edited files. */
export function withoutEdits(originals: Originals): Originals {
  const Files = originals.Files.map(({ IsEdited, ...file }) =>
    IsEdited ? { ...file, CopyID: NO_COPY } : file
  );
  return { ...originals, Files };
}

/**
 * Whether the tasks of two specs differ at most in the content of files that `originals` mounts.
 */
export function changesOnlyOriginals(
  before: ServiceSpec,
  after: ServiceSpec,
  originals: Originals | undefined,
): boolean {
  const mounted = matchingOriginals(originals, before.TaskTemplate?.ContainerSpec);
  const targets = mounted.map((file) => file.Target);
  return makesSameTasks(withoutFilesAt(before, targets), withoutFilesAt(after, targets));
}

/** Also drops `ForceUpdate`, which a deployment raises to give a container its originals again. */
function withoutFilesAt(spec: ServiceSpec, targets: readonly string[]): ServiceSpec {
  const { ForceUpdate: _, ContainerSpec: container, ...task } = spec.TaskTemplate ?? {};
  const Secrets = (container?.Secrets ?? []).filter(({ File }) => {
    const target = partOf(File?.Name)?.target ?? fileTarget("secret", File?.Name ?? "");
    return !targets.includes(target);
  });
  const Configs = (container?.Configs ?? [])
    .filter(({ File }) => !targets.includes(fileTarget("config", File?.Name ?? "")));
  return { ...spec, TaskTemplate: { ...task, ContainerSpec: { ...container, Secrets, Configs } } };
}

/** The originals that the service mounts now, and that the spec `next` would replace by a copy. */
export function changedOriginals(service: Service, next: ServiceSpec): Original[] {
  const nextIds = copyIds(next.TaskTemplate?.ContainerSpec);
  const mounted = originalsOfNextTask(service)?.Files ?? [];
  return mounted.filter(({ Target }) =>
    nextIds.has(Target) && !standsFor(service.Originals!, Target, nextIds.get(Target))
  );
}

/** Whether an entry lets the container mount a file in place of this copy at `target`. */
function standsFor(originals: Originals, target: string, copyId: string | undefined): boolean {
  return originals.Files.some((file) => file.Target === target && file.CopyID === copyId);
}
