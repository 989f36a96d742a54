import { timeMs } from "../../model/meta.ts";
import { subnetOf, withoutLength } from "../../model/network.ts";
import type { Network } from "../../model/network.ts";
import { nodeName } from "../../model/node.ts";
import type { Node } from "../../model/node.ts";
import type { Objects } from "../../model/objects.ts";
import { restartWait } from "../../model/restart_wait.ts";
import { isJobMode, modeOf, replicasOf } from "../../model/service.ts";
import type { ModeName, Service } from "../../model/service.ts";
import type { Task } from "../../model/task.ts";
import { startFirstWarnings } from "../../model/data_warnings.ts";
import { withoutLogins } from "../../model/hidden_values.ts";
import { portAddresses, portHosts } from "../../model/port_addresses.ts";
import type { PortConfig } from "../../model/service_spec.ts";
import type { ReplicaCount } from "../../model/service_status.ts";
import { isStopped } from "../../model/stopped.ts";
import { mayFinish } from "../../model/task_endings.ts";

/**
 * A node as the dashboard shows it. The dashboard receives one small row for each object in the
 * cluster. Rows never contain the values of secrets or configs. In all rows, times are in
 * milliseconds since 1970, and 0 means that the time is not set.
 */
export interface NodeRow {
  readonly id: string;
  readonly v: number;
  readonly name: string;
  readonly addr: string;
  readonly role: "manager" | "worker";
  readonly availability: string;
  readonly state: string;
  readonly message: string;
  readonly labels: Readonly<Record<string, string>>;
  /** In billionths of a CPU. */
  readonly cpus: number;
  readonly memory: number;
  readonly os: string;
  readonly engine: string;
  readonly engineLabels: Readonly<Record<string, string>>;
  /** When the certificate expires. */
  readonly certificate: number;
  /** Why the node cannot have overlay networks. */
  readonly overlayProblem: string;
  /** The load balancer for published ports on this node: ipvs, nftables, or empty. */
  readonly mesh: string;
  /** Problems of the node's networks. */
  readonly problems: readonly string[];
  readonly created: number;
}

export interface ServiceRow {
  readonly id: string;
  readonly v: number;
  readonly name: string;
  readonly stack: string;
  readonly mode: ModeName;
  /** Desired replicas, or the desired completions of a replicated job; 0 for global services. */
  readonly replicas: number;
  readonly image: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly ports: readonly string[];
  /** Those of `ports` that bypass the routing mesh, and answer only where a task runs. */
  readonly hostPorts?: readonly string[];
  /** The first of the ports. `hosts` is set if a port answers only at these addresses. */
  readonly published: readonly (PortConfig & { readonly hosts?: readonly string[] | undefined })[];
  /** The URLs of its domains, without those that only redirect. */
  readonly urls: readonly string[];
  readonly stopped: boolean;
  /** Whether its tasks start at set times, and end by themselves. */
  readonly scheduled: boolean;
  readonly networks: readonly string[];
  readonly secrets: readonly string[];
  readonly configs: readonly string[];
  readonly update: string;
  readonly updateMessage: string;
  /** The spec version; tasks with this version are up to date. */
  readonly spec: number;
  readonly canRollBack: boolean;
  /** Set if start-first gives the service's data a second writer in an update, or in a rollback. */
  readonly updateWarning?: string;
  readonly rollbackWarning?: string;
  readonly cpus: number;
  readonly memory: number;
  readonly created: number;
  readonly updated: number;
}

export interface TaskRow {
  readonly id: string;
  readonly v: number;
  readonly service: string;
  readonly serviceName: string;
  readonly slot: number;
  readonly node: string;
  readonly state: string;
  readonly desired: string;
  /** Why the task failed or is still waiting, worded as in `service ps`. */
  readonly error: string;
  readonly message: string;
  readonly since: number;
  readonly created: number;
  readonly image: string;
  readonly spec: number;
  readonly container: string;
  readonly exit: number | null;
  /** The first of the ports that it has published on its node. */
  readonly ports?: readonly PortConfig[];
  readonly cpus: number;
  readonly memory: number;
  readonly addresses: readonly { readonly network: string; readonly address: string }[];
}

export interface NetworkRow {
  readonly id: string;
  readonly v: number;
  readonly name: string;
  readonly driver: string;
  readonly subnet: string;
  readonly internal: boolean;
  readonly attachable: boolean;
  readonly ingress: boolean;
  readonly labels: Readonly<Record<string, string>>;
  /** The nodes on which the network exists. */
  readonly nodes: readonly string[];
  readonly created: number;
}

/** A secret or a config: its name, never its value. */
export interface FileRow {
  readonly id: string;
  readonly v: number;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly created: number;
  readonly updated: number;
}

/** An object of a feature. Its page gets the rest from the API. */
interface VersionRow {
  readonly id: string;
  readonly v: number;
}

export interface Rows extends Record<keyof Objects, VersionRow> {
  node: NodeRow;
  service: ServiceRow;
  task: TaskRow;
  network: NetworkRow;
  secret: FileRow;
  config: FileRow;
}
export type RowTable = keyof Rows;
/** The kernel's tables in the feed. */
export const ROW_TABLES: readonly RowTable[] = [
  "node",
  "service",
  "task",
  "network",
  "secret",
  "config",
];

/** The state of the managers: a one-sentence summary, and the status of each manager. */
export interface ClusterRow {
  readonly id: string;
  readonly self: string;
  readonly leader: string;
  /** A sentence that says how many managers the cluster can lose. */
  readonly tolerance: string;
  readonly quorum: boolean;
  /** Nodes that have just lost their connection and are not marked down yet. */
  readonly silent: readonly string[];
  readonly managers: readonly {
    readonly node: string;
    readonly reachable: boolean;
    readonly voter: boolean;
  }[];
}

/** By service id. The page shows these figures, and counts no replicas itself. */
export type Counts = Readonly<Record<string, ReplicaCount>>;

export interface Snapshot {
  /** The position in the feed that a reader continues from. */
  readonly at: string;
  readonly rows: { readonly [T in RowTable]: readonly Rows[T][] };
  readonly cluster: ClusterRow;
  readonly counts: Counts;
}

/** Changed rows, and the ids of removed ones. */
export interface Batch {
  readonly put: { readonly [T in RowTable]?: readonly Rows[T][] };
  readonly gone: { readonly [T in RowTable]?: readonly string[] };
  readonly cluster?: ClusterRow;
  readonly counts?: Counts;
}

const STACK_LABEL = "com.docker.stack.namespace";
/** Engine messages are truncated to this length, to keep rows small. */
const MAX_SENTENCE = 1_000;
/** A range of ports would make rows large. */
const MAX_PORTS = 16;

export function rowOf<T extends RowTable>(table: T, object: Objects[T]): Rows[T] {
  return (ROW[table]?.(object) ?? { id: object.ID, v: object.Version.Index }) as Rows[T];
}

const ROW: { [T in RowTable]?: (object: Objects[T]) => Rows[T] } = {
  node: nodeRow,
  service: serviceRow,
  task: taskRow,
  network: networkRow,
  secret: fileRow,
  config: fileRow,
};

function nodeRow(node: Node): NodeRow {
  const { Description: description } = node;
  return {
    id: node.ID,
    v: node.Version.Index,
    name: nodeName(node),
    addr: node.Status.Addr ?? "",
    role: node.Role,
    availability: node.Spec.Availability ?? "active",
    state: node.Status.State,
    message: cut(node.Status.Message),
    labels: node.Spec.Labels ?? {},
    cpus: description?.Resources?.NanoCPUs ?? 0,
    memory: description?.Resources?.MemoryBytes ?? 0,
    os: [description?.Platform?.OS, description?.Platform?.Architecture].filter(Boolean).join("/"),
    engine: description?.Engine?.EngineVersion ?? "",
    engineLabels: description?.Engine?.Labels ?? {},
    certificate: timeMs(node.CertificateExpiry),
    overlayProblem: cut(description?.Overlay?.Problem),
    mesh: description?.Overlay?.Mesh ?? "",
    problems: (description?.Overlay?.Problems ?? []).map(cut),
    created: timeMs(node.CreatedAt),
  };
}

function serviceRow(service: Service): ServiceRow {
  const { Spec: spec, UpdateStatus: update } = service;
  const template = spec.TaskTemplate;
  // All sessions get the same rows.
  const labels = withoutLogins(spec.Labels ?? {});
  const [updateWarning] = startFirstWarnings(spec);
  const [rollbackWarning] = startFirstWarnings(service.PreviousSpec ?? {}, ["rollback"]);
  const hostOf = portHosts(spec);
  const boundTo = portAddresses(spec);
  const ports = service.Endpoint?.Ports ?? [];
  const portText = (port: PortConfig) =>
    `${port.PublishedPort ?? "?"}:${port.TargetPort}/${port.Protocol ?? "tcp"}${
      hostOf(port) === "*" ? "" : ` at ${hostOf(port)}`
    }${port.PublishMode === "host" ? " on its node" : ""}`;
  const hostPorts = ports.filter(({ PublishMode }) => PublishMode === "host").map(portText);
  return {
    id: service.ID,
    v: service.Version.Index,
    name: spec.Name ?? service.ID,
    stack: labels[STACK_LABEL] ?? "",
    mode: modeOf(spec),
    replicas: modeOf(spec) === "replicated"
      ? replicasOf(spec)
      : spec.Mode?.ReplicatedJob?.TotalCompletions ?? 0,
    image: imageName(template?.ContainerSpec?.Image),
    labels,
    ports: ports.map(portText),
    ...(hostPorts.length > 0 ? { hostPorts } : {}),
    published: ports.slice(0, MAX_PORTS).map((port) => ({
      ...port,
      hosts: boundTo(port),
    })),
    urls: (service.Domains ?? []).filter(({ To }) => To === undefined)
      .map(({ Plain, Host, Path = "" }) => `${Plain ? "http" : "https"}://${Host}${Path}`),
    stopped: isStopped(spec),
    scheduled: service.Schedule !== undefined && (mayFinish(spec) || isJobMode(modeOf(spec))),
    networks: (template?.Networks ?? []).map(({ Target }) => Target ?? ""),
    secrets: (template?.ContainerSpec?.Secrets ?? []).map(({ SecretID }) => SecretID ?? ""),
    configs: (template?.ContainerSpec?.Configs ?? []).map(({ ConfigID }) => ConfigID ?? ""),
    update: update?.State ?? "",
    updateMessage: cut(update?.Message),
    spec: service.SpecVersion?.Index ?? 0,
    canRollBack: service.PreviousSpec !== undefined,
    ...(updateWarning ? { updateWarning } : {}),
    ...(rollbackWarning ? { rollbackWarning } : {}),
    cpus: template?.Resources?.Reservations?.NanoCPUs ?? 0,
    memory: template?.Resources?.Reservations?.MemoryBytes ?? 0,
    created: timeMs(service.CreatedAt),
    updated: timeMs(service.UpdatedAt),
  };
}

function taskRow(task: Task): TaskRow {
  const { Status: status } = task;
  return {
    id: task.ID,
    v: task.Version.Index,
    service: task.ServiceID ?? "",
    serviceName: task.ServiceAnnotations?.Name ?? task.Name ?? "",
    slot: task.Slot ?? 0,
    node: task.NodeID ?? "",
    state: status.State,
    desired: task.DesiredState,
    error: cut(status.Err),
    message: cut(restartWait(task) ?? status.Message),
    since: timeMs(status.Timestamp ?? task.UpdatedAt),
    created: timeMs(task.CreatedAt),
    image: imageName(task.Spec.ContainerSpec?.Image),
    spec: task.SpecVersion?.Index ?? 0,
    container: status.ContainerStatus?.ContainerID?.slice(0, 12) ?? "",
    ...(status.PortStatus?.Ports?.length
      ? { ports: status.PortStatus.Ports.slice(0, MAX_PORTS) }
      : {}),
    exit: status.ContainerStatus?.ExitCode ?? null,
    cpus: task.Spec.Resources?.Reservations?.NanoCPUs ?? 0,
    memory: task.Spec.Resources?.Reservations?.MemoryBytes ?? 0,
    addresses: (task.NetworksAttachments ?? []).flatMap(({ NetworkID, Addresses }) =>
      (Addresses ?? []).map((address) => ({ network: NetworkID, address: withoutLength(address) }))
    ),
  };
}

function networkRow(network: Network): NetworkRow {
  const { Spec: spec } = network;
  return {
    id: network.ID,
    v: network.Version.Index,
    name: spec.Name ?? network.ID,
    driver: spec.Driver?.Name || "overlay",
    subnet: subnetOf(network),
    internal: spec.Internal ?? false,
    attachable: spec.Attachable ?? false,
    ingress: spec.Ingress ?? false,
    labels: spec.Labels ?? {},
    nodes: Object.keys(network.Gateways ?? {}).sort(),
    created: timeMs(network.CreatedAt),
  };
}

function fileRow(object: Objects["secret"] | Objects["config"]): FileRow {
  const labels = object.Spec.Labels ?? {};
  return {
    id: object.ID,
    v: object.Version.Index,
    name: object.Spec.Name ?? object.ID,
    labels,
    created: timeMs(object.CreatedAt),
    updated: timeMs(object.UpdatedAt),
  };
}

function cut(sentence: string | undefined): string {
  return (sentence ?? "").slice(0, MAX_SENTENCE);
}

/** The image name without the digest, which is of no use to human readers. */
function imageName(image: string | undefined): string {
  return (image ?? "").replace(/@sha256:[0-9a-f]+$/, "");
}
