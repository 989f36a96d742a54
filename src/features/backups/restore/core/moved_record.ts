/** Writes today's paths into a backup's record, so that no later step meets the old ones. */
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { FOLDERS_LABEL, labelEntries } from "@/src/model/containers/bind_settings.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import { cleanPath, isInside } from "@/src/model/data/task_data.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { isProjectPart } from "../../records/model/project_parts.ts";
import type { StackRecord, StackState } from "../../records/model/stack_backup.ts";
import { movedPath, movesSince } from "./moved_project.ts";
import type { PathMove } from "../../records/model/data_job.ts";

type Move = (path: string) => string;

/** @param moves the result of `movesSince`, which ends with the move of the project's folder */
export function movedRecord(
  view: View,
  record: StackRecord,
  moves: readonly PathMove[] = [],
): StackRecord {
  if (moves.length === 0) return record;
  const move: Move = (path) => movedPath(moves, path);
  const { State, Blanks } = record;
  const present = versionInUse(view, record.Stack);
  const hasNewFolder = moves.findLast(({ From }) => From === State.Version?.Folder?.Path)?.To ===
    present?.Folder?.Path;
  const Version = State.Version?.Folder && present && hasNewFolder
    ? movedVersion(State.Version, present)
    : undefined;
  const projectNode = view.get("node", Version?.Folder?.Origin?.Node ?? "");
  return {
    ...record,
    State: { ...movedState(State, move), ...(Version && { Version }) },
    Parts: record.Parts.map((part) => ({
      ...part,
      Name: move(part.Name),
      SavedAs: part.Name,
      ...(projectNode && isProjectPart(part) && { Node: nameOfNode(view, projectNode.ID) }),
    })),
    LeftOut: record.LeftOut.map(move),
    ...(Blanks && { Blanks: Blanks.map((blank) => ({ ...blank, Name: move(blank.Name) })) }),
  };
}

declare module "@/src/core/control/feature.ts" {
  interface ControlFeature {
    /** For the rollback to a checkpoint, which must follow a move as a restore does. */
    readonly withPresentFolders?: typeof withPresentFolders;
  }
}

export const withPresentFolders = (view: View, record: StackRecord): StackRecord =>
  movedRecord(view, record, movesSince(view, record));

function movedState(state: StackState, move: Move): StackState {
  const originals = Object.entries(state.Originals ?? {}).map(([service, saved]) => {
    const Files = saved.Files.map((file) => ({ ...file, Source: move(file.Source) }));
    return [service, { ...saved, Files }] as const;
  });
  return {
    ...state,
    Services: state.Services.map((spec) => movedSpec(spec, move)),
    Data: state.Data.map((entry) => ({ ...entry, Source: move(entry.Source) })),
    Originals: Object.fromEntries(originals),
  };
}

function movedSpec(spec: ServiceSpec, move: Move): ServiceSpec {
  const container = spec.TaskTemplate?.ContainerSpec;
  if (!container?.Mounts) return spec;
  const ContainerSpec = {
    ...container,
    Mounts: container.Mounts.map((mount) => movedMount(mount, move)),
  };
  const moved = { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
  // The label names the node of each folder, so its keys are paths too.
  const nodes = [...labelEntries(spec.Labels, FOLDERS_LABEL) ?? []]
    .map(([path, node]) => [move(path), node]).sort();
  if (nodes.length === 0) return moved;
  const label = JSON.stringify(Object.fromEntries(nodes));
  return { ...moved, Labels: { ...spec.Labels, [FOLDERS_LABEL]: label } };
}

/** A volume with `o=bind` has its folder in the option `device`. */
function movedMount(mount: Mount, move: Move): Mount {
  const { Source, VolumeOptions } = mount;
  const driver = VolumeOptions?.DriverConfig;
  const device = driver?.Options?.device;
  if (device === undefined) return Source ? { ...mount, Source: move(Source) } : mount;
  const DriverConfig = { ...driver, Options: { ...driver!.Options, device: move(device) } };
  return { ...mount, VolumeOptions: { ...VolumeOptions, DriverConfig } };
}

/** The saved version as a client would have read it in the `present` version's folder. */
export function movedVersion(
  saved: Version,
  present: Pick<Version, "Folder" | "Project">,
): Version {
  const then = saved.Folder!;
  const now = present.Folder!;
  const savedPwd = pwdOf(saved);
  const pwd = pwdOf(present) ?? now.Path;
  const movedSource = (source: string, relative: string | undefined): string => {
    if (relative !== undefined) return cleanPath(`${now.Path}/${relative}`);
    const isFromPwd = savedPwd !== undefined && isInside(`${source}/`, savedPwd);
    return isFromPwd ? pwd + source.slice(savedPwd.length) : source;
  };
  const Paths = then.Paths?.map((path) => ({
    ...path,
    Source: movedSource(path.Source, path.Relative),
  }));
  const Project = saved.Project && {
    ...saved.Project,
    Variables: saved.Project.Variables
      .map((variable) => variable.Name === "PWD" ? { ...variable, Value: pwd } : variable),
  };
  const Folder = { ...then, Path: now.Path, ...(Paths && { Paths }), ...movedOrigin(then, now) };
  return { ...saved, Folder, ...(Project && { Project }) };
}

const pwdOf = ({ Project }: Pick<Version, "Project">): string | undefined =>
  Project?.Variables.find(({ Name }) => Name === "PWD")?.Value;

type Folder = NonNullable<Version["Folder"]>;

/** The saved trust stays, because the files are still the saved ones. */
function movedOrigin(then: Folder, now: Folder): Pick<Folder, "Origin"> {
  if (!then.Origin) return {};
  const { Node: _node, OnDisk, ...rest } = then.Origin;
  const Node = now.Origin?.Node;
  const move = [{ From: then.Path, To: now.Path }];
  const InactiveMounts = rest.InactiveMounts?.map((name) => movedPath(move, name));
  const Origin = {
    ...rest,
    ...(Node !== undefined && { Node }),
    ...(InactiveMounts && { InactiveMounts }),
  };
  if (!OnDisk) return { Origin };
  const Access = OnDisk.Access.map((access) => ({ ...access, Path: movedPath(move, access.Path) }));
  // The saved `PWD` would lead a restored compose file to the old folder.
  const Unshown = OnDisk.Unshown &&
    { ...OnDisk.Unshown, Variables: OnDisk.Unshown.Variables.filter(({ Name }) => Name !== "PWD") };
  return { Origin: { ...Origin, OnDisk: { ...OnDisk, Access, ...(Unshown && { Unshown }) } } };
}
