/**
 * Turns what the original runs into what its clone runs. The objects get the clone's names here,
 * and the seal then gives the services their own data, networks and address.
 */
import { filterValues, mapValues } from "@/src/base/records.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { sealStack } from "@/src/core/stack/seal/seal.ts";
import type { StackState } from "@/src/features/backups/records/model/stack_backup.ts";
import { movedVersion } from "@/src/features/backups/restore/core/moved_record.ts";
import type { StackData, Version } from "@/src/features/stacks/records/model/stack.ts";
import { FOLDERS_LABEL, labelEntries } from "@/src/model/containers/bind_settings.ts";
import type { ContainerSpec, Mount } from "@/src/model/containers/container_spec.ts";
import { PLAIN_VOLUMES_LABEL } from "@/src/model/data/plain_volumes.ts";
import { keptByReplicas, replicaVolume } from "@/src/model/data/replica_volumes.ts";
import { isFolder, writtenSources } from "@/src/model/data/task_data.ts";
import {
  DEPENDS_LABEL,
  OPTIONAL_LABEL,
  RESTARTS_WITH_LABEL,
} from "@/src/model/services/dependencies.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { JOINED_BY_LABEL, SHARING_LABELS } from "@/src/model/services/sharing.ts";
import { type Clone, isCopied, ownDataName } from "@/src/model/stacks/clone.ts";
import { REPLICAS_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import type { View } from "@/src/model/view.ts";
import { SHARED_LABEL } from "@/src/core/access/uses.ts";
import { otherSpelling } from "@/src/model/labels/own_labels.ts";

type Labels = Readonly<Record<string, string>>;

/** The labels whose values name services of the stack. */
const SERVICE_LISTS: readonly string[] = [
  DEPENDS_LABEL,
  OPTIONAL_LABEL,
  RESTARTS_WITH_LABEL,
  JOINED_BY_LABEL,
  ...Object.values(SHARING_LABELS),
];
/**
 * The labels that tie an object to Git, share it with other stacks, or name volumes of the
 * original.
 */
const DROPPED_LABELS: readonly string[] = [
  REPO_LABEL,
  SHARED_LABEL,
  otherSpelling(SHARED_LABEL),
  PLAIN_VOLUMES_LABEL,
  REPLICAS_LABEL,
];

interface Renaming {
  readonly clone: Clone;
  readonly original: StackState;
  readonly nodeOf: NodeOfData;
}

/** The name of the node that gets the clone's own folder. Undefined before the nodes are chosen. */
type NodeOfData = (ownName: string) => string | undefined;

export function stateOfClone(
  view: View,
  clone: Clone,
  original: StackState,
  nodeOf: NodeOfData = () => undefined,
): { state: StackState; notes: readonly string[] } {
  const renaming = { clone, original, nodeOf };
  const { services, networks, notes } = sealStack(view, clone, {
    services: original.Services.map((spec) => renamedSpec(renaming, spec)),
    networks: original.Networks.map((spec) => ({
      ...spec,
      Name: networkName(clone, spec.Name ?? ""),
      Labels: renamedLabels(renaming, spec.Labels),
    })),
    protections: original.Protections,
  });
  const isKept = (service: string) => services.some(({ Name }) => Name === service);
  const past = (original.Past ?? [])
    .map((task) => ({ ...task, Service: ownDataName(clone, task.Service) }));
  const state: StackState = {
    Services: services.map((spec) =>
      withFolderNodes(renaming, clone.IsProof ? yielding(spec) : spec)
    ),
    Networks: networks,
    Files: original.Files.map((file) => renamedFile(renaming, file)),
    Data: original.Data.map((entry) => renamedEntry(renaming, entry)),
    Past: past.filter(({ Service }) => isKept(Service)),
    ...(original.Version && { Version: renamedVersion(renaming, original.Version) }),
  };
  return { state, notes };
}

/** The highest value. When memory runs out, the kernel kills such a process first. */
const FIRST_TO_KILL = 1_000;

/** A proof's service reserves nothing that a live app could need. */
function yielding(spec: ServiceSpec): ServiceSpec {
  const task = spec.TaskTemplate ?? {};
  const { Reservations: _, ...Resources } = task.Resources ?? {};
  const ContainerSpec = { ...task.ContainerSpec, OomScoreAdj: FIRST_TO_KILL };
  return { ...spec, TaskTemplate: { ...task, Resources, ContainerSpec } };
}

/** The clone's name for a part. A replica's volume with a random name gets its usual one. */
export function partName(clone: Clone, original: StackState, name: string): string {
  for (const mount of original.Services.flatMap(mountsOf)) {
    const [slot] = Object.entries(keptByReplicas(mount)).find(([, kept]) => kept === name) ?? [];
    if (slot === undefined) continue;
    const first = ownDataName(clone, mount.Source!);
    return Number(slot) > 1 ? replicaVolume(first, Number(slot)) : first;
  }
  return ownDataName(clone, name);
}

/** The seal decides on the networks that are not named after the stack. */
const networkName = (clone: Clone, name: string): string =>
  name.startsWith(`${clone.Of}_`) ? ownDataName(clone, name) : name;

function renamedSpec(renaming: Renaming, spec: ServiceSpec): ServiceSpec {
  const { clone } = renaming;
  const { ContainerSpec, Networks, ...task } = spec.TaskTemplate ?? {};
  const attachments = Networks?.map((use) => ({
    ...use,
    Target: networkName(clone, use.Target ?? ""),
  }));
  return {
    ...spec,
    Name: ownDataName(clone, spec.Name!),
    Labels: renamedLabels(renaming, spec.Labels),
    TaskTemplate: {
      ...task,
      ...(ContainerSpec && { ContainerSpec: renamedContainer(renaming, ContainerSpec) }),
      ...(attachments && { Networks: attachments }),
    },
  };
}

function renamedContainer(renaming: Renaming, container: ContainerSpec): ContainerSpec {
  const { Labels, Mounts, Secrets, Configs } = container;
  const secrets = Secrets?.map((use) => ({
    ...use,
    SecretName: fileName(renaming, "secret", use.SecretName),
  }));
  const configs = Configs?.map((use) => ({
    ...use,
    ConfigName: fileName(renaming, "config", use.ConfigName),
  }));
  return {
    ...container,
    ...(Labels && { Labels: renamedLabels(renaming, Labels) }),
    ...(Mounts && { Mounts: Mounts.map((mount) => withRenamedLabels(renaming, mount)) }),
    ...(secrets && { Secrets: secrets }),
    ...(configs && { Configs: configs }),
  };
}

function withRenamedLabels(renaming: Renaming, mount: Mount): Mount {
  const { VolumeOptions } = mount;
  if (!VolumeOptions?.Labels) return mount;
  const Labels = renamedLabels(renaming, VolumeOptions.Labels);
  return { ...mount, VolumeOptions: { ...VolumeOptions, Labels } };
}

function renamedLabels({ clone, original }: Renaming, labels: Labels = {}): Labels {
  const ownService = (word: string): string =>
    original.Services.some(({ Name }) => Name === word) ? ownDataName(clone, word) : word;
  const kept = filterValues(labels, (_, key) => !DROPPED_LABELS.includes(key));
  return mapValues(kept, (value, key) => {
    if (key === STACK_LABEL) return value === clone.Of ? clone.Name : value;
    return SERVICE_LISTS.includes(key) ? value.replaceAll(/[\w.-]+/g, ownService) : value;
  });
}

/** Names the node of each folder, as a deployment from the clone's files would. */
function withFolderNodes(renaming: Renaming, spec: ServiceSpec): ServiceSpec {
  const { clone, original, nodeOf } = renaming;
  const before = original.Services.find(({ Name }) => ownDataName(clone, Name!) === spec.Name);
  const { [FOLDERS_LABEL]: _, ...Labels } = spec.Labels ?? {};
  const entries = [...labelEntries(before?.Labels, FOLDERS_LABEL) ?? []].flatMap(([path, node]) => {
    const own = dataName(renaming, path);
    const ownNode = own === path ? node : nodeOf(own);
    return ownNode === undefined ? [] : [[own, ownNode]];
  });
  if (entries.length === 0) return { ...spec, Labels };
  const label = JSON.stringify(Object.fromEntries(entries.sort()));
  return { ...spec, Labels: { ...Labels, [FOLDERS_LABEL]: label } };
}

/** A folder that the original only reads stays the same, unless the clone has a copy of it. */
function dataName({ clone, original }: Renaming, name: string): string {
  const isWritten = original.Services
    .some(({ TaskTemplate }) => writtenSources(TaskTemplate).includes(name));
  const isShared = isFolder(name) && !isWritten && !isCopied(clone, name) && !clone.IsProof;
  return isShared ? name : ownDataName(clone, name);
}

/** An external secret or config keeps its name. Only the stack's own have a `Spec`. */
function fileName({ clone, original }: Renaming, kind: "secret" | "config", name = ""): string {
  const isOwn = original.Files.some((file) =>
    file.Kind === kind && file.Name === name && file.Spec
  );
  return isOwn ? ownDataName(clone, name) : name;
}

function renamedFile(
  renaming: Renaming,
  file: StackState["Files"][number],
): StackState["Files"][number] {
  if (!file.Spec) return file;
  const Name = fileName(renaming, file.Kind, file.Name);
  const Labels = renamedLabels(renaming, file.Spec.Labels);
  return { ...file, Name, Spec: { ...file.Spec, Name, Labels } };
}

function renamedEntry(renaming: Renaming, entry: StackData): StackData {
  const { Service, Target, Path } = entry;
  const Source = dataName(renaming, entry.Source);
  const Node = Source === entry.Source ? entry.Node : entry.Node && renaming.nodeOf(Source);
  return {
    Service: ownDataName(renaming.clone, Service),
    Target,
    Source,
    ...(Path !== undefined && { Path }),
    ...(Node && { Node }),
  };
}

/** The same files, as if they were read in the clone's own folder, which is on no node. */
function renamedVersion(renaming: Renaming, saved: Version): Version {
  const { clone } = renaming;
  const version = saved.Folder
    ? movedVersion(saved, {
      Folder: {
        Path: ownDataName(clone, saved.Folder.Path),
        Home: saved.Folder.Home,
        Origin: { Node: "", IsTrusted: false },
      },
    })
    : saved;
  const { Folder, Project } = version;
  const Paths = Folder?.Paths?.map((path) => ({
    ...path,
    Parts: path.Parts.map((name) => fileName(renaming, "secret", name)),
  }));
  return {
    ...version,
    ...(Folder && Paths && { Folder: { ...Folder, Paths } }),
    ...(Project && { Project: withProjectName(Project, clone.Name) }),
  };
}

/** Docker Compose reads `.env` too, so that file must not name the original. */
function withProjectName(
  { Variables, Files }: NonNullable<Version["Project"]>,
  name: string,
): NonNullable<Version["Project"]> {
  const assignment = /^(\s*(?:export\s+)?COMPOSE_PROJECT_NAME\s*[=:]).*$/gm;
  return {
    Variables: Variables.map((variable) =>
      variable.Name === "COMPOSE_PROJECT_NAME" ? { ...variable, Value: name } : variable
    ),
    Files: Files.map((file) =>
      file.Name === ".env" && file.Value
        ? { ...file, Value: file.Value.replaceAll(assignment, (_, start) => start + name) }
        : file
    ),
  };
}
