/**
 * The step of a deployment that decides where a project's bind mounts, such as `./data`, are in the
 * cluster. The result is the rewritten compose file, with the stack's records of the paths.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { PastedProject } from "@/src/core/stack/load/pasted_project.ts";
import type { ProjectPath } from "@/src/core/stack/project_files/project_paths.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { cleanPath, overlaps } from "@/src/model/data/task_data.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import type { View } from "@/src/model/view.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import type { StackData, Version } from "../../records/model/stack.ts";
import type { PlannedFile } from "../../writes/core/writes.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { packedSecrets } from "./packed_secrets.ts";
import { placedFile } from "./placed_file.ts";
import { isWrittenBy } from "./gets_copy.ts";
import { planPaths } from "./plan_paths.ts";
import type { PlannedBind } from "./planned_bind.ts";
import { type Surroundings, surroundingsOf } from "./surroundings.ts";
import { type KeptPath, pathsOfVersion, toKeptPath } from "./kept_paths.ts";
import { droppedFiles } from "./dropped_files.ts";

export interface PlacedPaths {
  /** The compose file with the nodes' paths and the secrets instead of the project's paths. */
  readonly file: StackFile;
  readonly binds: readonly PlannedBind[];
  /** The secrets to create for the files that have changed. */
  readonly packed: readonly PlannedFile[];
  /** The paths as the stack's new version records them. */
  readonly kept: readonly KeptPath[];
  /** The folders for the stack's list of data. */
  readonly data: readonly StackData[];
  /** Warnings for the person. */
  readonly notes: readonly string[];
}

interface Options {
  /** The project's folder, if the client has sent the files from one. */
  readonly Folder: DeployRequest["Folder"];
  /** The version that an edit or a rollback starts from. */
  readonly base: Version | undefined;
  readonly isAble: NonNullable<Surroundings["isAble"]>;
}

/**
 * Plans the bind mounts of the project. A request without a folder, such as a rollback, gets the
 * paths of the version `base` again: the same content, in the folders that the stack has now.
 * @param project the parsed compose file; its `paths` are those of the files that came with the
 *   text itself, as from the dashboard
 * @throws FleetError invalid, conflict, not-found
 */
export function placePaths(
  view: View,
  stack: string,
  project: PastedProject,
  { Folder, base, isAble }: Options,
): PlacedPaths {
  const pathsOfBase = base ? pathsOfVersion(view, base, project.file) : [];
  // The new version records the paths of the client's folder, or else those of `base` again.
  const isFromLaptop = !view.get("node", Folder?.Node ?? "") && Folder?.CheckedOut === undefined;
  const sent = Folder?.Paths?.map((path) => asMeant(path, isFromLaptop)).map(withoutForeignContent);
  const pathsToRecord = sent ?? pathsOfBase;
  const paths = [...pathsToRecord, ...project.paths];
  if (paths.length === 0) {
    return { file: project.file, binds: [], packed: [], kept: [], data: [], notes: [] };
  }
  const around = { ...surroundingsOf(view, stack, Folder), isAble };
  const binds = planPaths(project.file, paths, around);
  for (const bind of binds) {
    if (project.paths.includes(bind.path)) checkNotForgotten(bind, binds, around);
  }
  const secrets = [...view.all("secret")].filter((secret) => stackOf(secret) === stack);
  const { parts: secretNames, packed: newSecrets } = packedSecrets(binds, around, secrets);
  const notes = binds.flatMap((bind) => {
    // The note on where a folder is kept is not repeated for a path that comes from `base`.
    const note = pathsOfBase.includes(bind.path) ? undefined : bind.note;
    return [note, droppedFiles(view, stack, bind)].filter((text) => text !== undefined);
  });
  return {
    file: placedFile(project.file, binds, secretNames),
    binds,
    packed: newSecrets.map((part) => ({ ...part, step: "create" })),
    kept: pathsToRecord.map((path) => toKeptPath(path, secretNames.get(path.source) ?? [])),
    data: binds.flatMap((bind) => dataEntry(stack, bind) ?? []),
    notes,
  };
}

/** From a laptop, an absolute path in the project means a path on the service's node. */
function asMeant({ isAbsolute, ...path }: ProjectPath, isFromLaptop: boolean): ProjectPath {
  const { source, isShort, state } = path;
  return isAbsolute && isFromLaptop ? { source, isShort, state } : path;
}

/**
 * Only a path inside the project (`relative`) keeps the archive of its files (`packed`). For any
 * other path, a copy would hide what it mounts.
 */
function withoutForeignContent({ packed, ...path }: ProjectPath): ProjectPath {
  return packed && path.relative ? { ...path, packed } : path;
}

/**
 * The mount's entry in the stack's list of data. Undefined if a copy replaces the mount, or if its
 * path is outside the project and tied to no node.
 */
function dataEntry(stack: string, bind: PlannedBind): StackData | undefined {
  const { service, use, path, source, node, earlier } = bind;
  const isReplacedByCopy = source === undefined;
  if (isReplacedByCopy || (!path.relative && !node)) return undefined;
  return {
    Service: stackService(stack, service),
    Target: cleanPath(use.target ?? ""),
    Source: source,
    ...(path.relative && { Path: path.relative }),
    ...(node && { Node: node }),
    ...(earlier && { Earlier: [earlier] }),
  };
}

/**
 * Refuses the mount of a missing path that nothing writes to, and that no service has used. Its new
 * folder would stay empty, so the person has forgotten to add a file.
 */
function checkNotForgotten(
  { service, path, source = "" }: PlannedBind,
  binds: readonly PlannedBind[],
  { running, used }: Surroundings,
): void {
  if (!path.relative || path.state !== "missing") return;
  if (isWrittenBy(binds, path.source)) return;
  const mounts = running.flatMap((spec) => spec.TaskTemplate?.ContainerSpec?.Mounts ?? []);
  if (mounts.some((mount) => mount.Source === source)) return;
  if (used.some((data) => overlaps(data.Name, source))) return;
  throw new FleetError(
    "invalid",
    `service ${service} mounts ${path.relative}, which does not exist: add it to the stack's files`,
  );
}
