import { timeMs } from "../../model/meta.ts";
import { type Network, subnetOf, withoutLength } from "../../model/networks/network.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import type { Objects } from "../../model/objects.ts";
import { restartWait } from "../../model/tasks/restart_wait.ts";
import { isJobMode, modeOf, replicasOf, type Service } from "../../model/services/service.ts";
import { DATA_MOVES, type Task } from "../../model/tasks/task.ts";
import { startFirstWarnings } from "../../model/data/data_warnings.ts";
import { hideLabelValues } from "../../model/access/hidden_values.ts";
import { isLocalPort } from "../../model/ports/port_source.ts";
import { lanAddressOf } from "../../model/networks/internet_addresses.ts";
import { isPublicNode } from "../../model/ports/exposure.ts";
import { portAddresses } from "../../model/ports/port_addresses.ts";
import { portHosts } from "../../model/ports/port_texts.ts";
import type { PortConfig } from "../../model/services/service_spec.ts";
import type { ReadinessState } from "../../model/services/readiness.ts";
import type { ReplicaCount } from "../../model/services/service_status.ts";
import { isStopped } from "../../model/services/stopped.ts";
import { mayFinish } from "../../model/tasks/task_endings.ts";
import type { DeepReadonly } from "../../model/json.ts";
import { errorWithRestarts, shownState } from "../../model/tasks/task_restarts.ts";
import { inRanges, mappingText } from "../../model/ports/port_ranges.ts";
import { servedPorts } from "../../model/ports/served_ports.ts";
import { joinedNetworks } from "../../model/ports/mesh_attachment.ts";
import { withoutDigest } from "../../model/images/image_digest.ts";

/**
 * A node as the dashboard shows it. The dashboard receives one small row for each object in the
 * cluster. Rows never contain the values of secrets or configs. In all rows, times are in
 * milliseconds since 1970, and 0 means that the time is not set.
 */
export type NodeRow = DeepReadonly<ReturnType<typeof nodeRow>>;
export type ServiceRow = DeepReadonly<ReturnType<typeof serviceRow>>;
export type TaskRow = DeepReadonly<ReturnType<typeof taskRow>>;
export type NetworkRow = DeepReadonly<ReturnType<typeof networkRow>>;

/** A secret or a config: its name, never its value. */
export type FileRow = DeepReadonly<ReturnType<typeof fileRow>>;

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

/** The page shows these, and neither counts nor judges replicas itself. */
export interface ServiceCount extends ReplicaCount {
  readonly readiness: ReadinessState;
}

/** By service id. */
export type Counts = Readonly<Record<string, ServiceCount>>;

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

/** The kernel's tables in the feed. */
export const ROW_TABLES = Object.keys(ROW) as readonly RowTable[];

function nodeRow(node: Node) {
  const { Description: description } = node;
  const lanAddr = lanAddressOf(node);
  return {
    id: node.ID,
    v: node.Version.Index,
    name: nodeName(node),
    addr: node.Status.Addr ?? "",
    /** Set if `addr` is that of the node's router. */
    ...(lanAddr ? { lanAddr } : {}),
    ...(isPublicNode(node) ? { isPublic: true } : {}),
    role: node.Role,
    availability: node.Spec.Availability ?? "active",
    state: node.Status.State as string,
    message: cut(node.Status.Message),
    labels: node.Spec.Labels ?? {},
    /** In billionths of a CPU. */
    cpus: description?.Resources?.NanoCPUs ?? 0,
    memory: description?.Resources?.MemoryBytes ?? 0,
    os: [description?.Platform?.OS, description?.Platform?.Architecture].filter(Boolean).join("/"),
    engine: description?.Engine?.EngineVersion ?? "",
    engineLabels: description?.Engine?.Labels ?? {},
    /** When the certificate expires. */
    certificate: timeMs(node.CertificateExpiry),
    /** Why the node cannot have overlay networks. */
    overlayProblem: cut(description?.Overlay?.Problem),
    /** The load balancer for published ports on this node: ipvs, nftables, or empty. */
    mesh: description?.Overlay?.Mesh ?? "",
    /** Problems of the node's networks. */
    problems: (description?.Overlay?.Problems ?? []).map(cut),
    created: timeMs(node.CreatedAt),
  };
}

type BoundPort = PortConfig & {
  readonly hosts?: readonly string[] | undefined;
  readonly local?: true;
};

function serviceRow(service: Service) {
  const { Spec: spec, UpdateStatus: update } = service;
  const template = spec.TaskTemplate;
  // All sessions get the same rows.
  const labels = hideLabelValues(spec.Labels ?? {});
  const [updateWarning] = startFirstWarnings(spec);
  const [rollbackWarning] = startFirstWarnings(service.PreviousSpec ?? {}, ["rollback"]);
  const hostOf = portHosts(spec);
  const boundTo = portAddresses(spec);
  const ports = servedPorts(service);
  const portText = (port: PortConfig) =>
    `${mappingText(port, ":", "?")}${hostOf(port) === "*" ? "" : ` at ${hostOf(port)}`}${
      port.PublishMode === "host" ? " on its node" : ""
    }`;
  const hostPorts = ports.filter(({ PublishMode }) => PublishMode === "host").map(portText);
  return {
    id: service.ID,
    v: service.Version.Index,
    name: spec.Name ?? service.ID,
    stack: labels[STACK_LABEL] ?? "",
    mode: modeOf(spec),
    /** Desired replicas, or the desired completions of a replicated job; 0 for global services. */
    replicas: modeOf(spec) === "replicated"
      ? replicasOf(spec)
      : spec.Mode?.ReplicatedJob?.TotalCompletions ?? 0,
    image: withoutDigest(template?.ContainerSpec?.Image ?? ""),
    labels,
    ports: ports.map(portText),
    /** Those of `ports` that bypass the routing mesh, and answer only where a task runs. */
    ...(hostPorts.length > 0 ? { hostPorts } : {}),
    /**
     * The first of the ports. `hosts` is set if a port answers only at these addresses, and `local`
     * if it answers only on the nodes of its tasks.
     */
    published: ports.slice(0, MAX_PORTS).map((port): BoundPort => ({
      ...port,
      hosts: boundTo(port),
      ...(isLocalPort(spec, port) ? { local: true } : {}),
    })),
    /** The URLs of its domains, without those that only redirect. */
    urls: (service.Domains ?? []).filter(({ To }) => To === undefined)
      .map(({ Plain, Host, Path = "" }) => `${Plain ? "http" : "https"}://${Host}${Path}`),
    stopped: isStopped(spec),
    /** Whether its tasks start at set times, and end by themselves. */
    scheduled: service.Schedule !== undefined && (mayFinish(spec) || isJobMode(modeOf(spec))),
    networks: (template?.Networks ?? []).map(({ Target }) => Target ?? ""),
    secrets: (template?.ContainerSpec?.Secrets ?? []).map(({ SecretID }) => SecretID ?? ""),
    configs: (template?.ContainerSpec?.Configs ?? []).map(({ ConfigID }) => ConfigID ?? ""),
    update: update?.State ?? "",
    updateMessage: cut(update?.Message),
    /** The spec version; tasks with this version are up to date. */
    spec: service.SpecVersion?.Index ?? 0,
    canRollBack: service.PreviousSpec !== undefined,
    /** Set if start-first gives the service's data a second writer in an update, or in a rollback. */
    ...(updateWarning ? { updateWarning } : {}),
    ...(rollbackWarning ? { rollbackWarning } : {}),
    cpus: template?.Resources?.Reservations?.NanoCPUs ?? 0,
    memory: template?.Resources?.Reservations?.MemoryBytes ?? 0,
    created: timeMs(service.CreatedAt),
    updated: timeMs(service.UpdatedAt),
  };
}

function taskRow(task: Task) {
  // The managers reject a task to stop it for work on its data. Nothing has failed then.
  const status: Task["Status"] = task.Status.Err === DATA_MOVES
    ? {
      ...task.Status,
      State: "shutdown",
      Err: "stopped for a move, a backup or a restore",
      ContainerStatus: { ...task.Status.ContainerStatus, ExitCode: 0 },
    }
    : task.Status;
  return {
    id: task.ID,
    v: task.Version.Index,
    service: task.ServiceID ?? "",
    serviceName: task.ServiceAnnotations?.Name ?? task.Name ?? "",
    slot: task.Slot ?? 0,
    node: task.NodeID ?? "",
    state: shownState(status),
    desired: task.DesiredState,
    /** Why the task failed or is still waiting, worded as in `service ps`. */
    error: cut(errorWithRestarts(status)),
    message: cut(restartWait(task) ?? status.Message),
    since: timeMs(status.Timestamp ?? task.UpdatedAt),
    created: timeMs(task.CreatedAt),
    image: withoutDigest(task.Spec.ContainerSpec?.Image ?? ""),
    spec: task.SpecVersion?.Index ?? 0,
    container: status.ContainerStatus?.ContainerID?.slice(0, 12) ?? "",
    /** The first of the ports that it has published on its node. */
    ...(status.PortStatus?.Ports?.length
      ? { ports: inRanges(status.PortStatus.Ports).slice(0, MAX_PORTS) }
      : {}),
    exit: status.ContainerStatus?.ExitCode ?? null,
    cpus: task.Spec.Resources?.Reservations?.NanoCPUs ?? 0,
    memory: task.Spec.Resources?.Reservations?.MemoryBytes ?? 0,
    addresses: joinedNetworks(task).flatMap(({ NetworkID, Addresses }) =>
      (Addresses ?? []).map((address) => ({ network: NetworkID, address: withoutLength(address) }))
    ),
  };
}

function networkRow(network: Network) {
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
    /** The nodes on which the network exists. */
    nodes: Object.keys(network.Gateways ?? {}).sort(),
    created: timeMs(network.CreatedAt),
  };
}

function fileRow(object: Objects["secret"] | Objects["config"]) {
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
