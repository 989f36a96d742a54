import { unlessRefused } from "../../base/errors.ts";
import {
  CLUSTER_DEFAULTS,
  primaryKey,
  type StoredNetworkKey,
} from "../../model/cluster/cluster.ts";
import {
  encryptedPort,
  isEncrypted,
  isOverlay,
  type Network,
  OPTION,
  subnetOf,
  withoutLength,
} from "../../model/networks/network.ts";
import { isCut, ownProxyOn } from "../../model/networks/clear_paths.ts";
import { addressBetween, dataPathOf } from "../../model/networks/data_path.ts";
import type {
  Assignment,
  EndpointAssignment,
  NetworkAssignment,
  NetworkEncryption,
  PublishedPort,
  ServiceAssignment,
} from "../../model/calls/session.ts";
import { sourceOf } from "../../model/ports/port_source.ts";
import {
  ingressNetwork,
  meshedServices,
  networksWithGateway,
  servicesOnNetwork,
  tasksOnNetwork,
} from "../../model/relations.ts";
import { ingressPorts, isClosed, type Service } from "../../model/services/service.ts";
import { compareStates } from "../../model/tasks/task_state.ts";
import { containerKey, type Task, taskName } from "../../model/tasks/task.ts";
import { expandHostname } from "../../model/tasks/task_template.ts";
import { clusterOf, type View } from "../../model/view.ts";
import { optionsOf } from "../../model/networks/endpoint_options.ts";
import { portAddresses } from "../../model/ports/port_addresses.ts";
import { linksOf } from "../../model/services/links.ts";
import { subnet6Of } from "../../model/networks/ipv6_addresses.ts";
import { isExternal } from "../../model/networks/node_networks.ts";
import { replicaName } from "../../model/stacks/compose_labels.ts";
import { isOnNode } from "../../model/tasks/task_transitions.ts";
import { takesTraffic } from "../../model/tasks/task_restarts.ts";
import { servedPorts } from "../../model/ports/served_ports.ts";
import { isOneOff } from "../../model/services/one_off.ts";
import type { Node } from "../../model/nodes/node.ts";
import { hasLocalMesh } from "../../model/ports/node_mesh.ts";
import { addressOn, passesAddressOn } from "../../model/containers/plain.ts";
import { isContainersAddress } from "./service_address.ts";
import type { PortConfig, ServiceSpec } from "../../model/services/service_spec.ts";
import { sealedRouteOf } from "../../model/ports/publishing.ts";
import { isSealedNetwork } from "../../model/stacks/clone.ts";
import { isOnMesh } from "../../model/ports/mesh_attachment.ts";

/**
 * The endpoints of each network that a node has needed. Computed once per state of the store and
 * shared by all sessions.
 */
interface OnNetworks {
  readonly index: number;
  readonly endpoints: Map<string, readonly (readonly [key: string, Assignment])[]>;
}

const STACK_LABEL = "com.docker.stack.namespace";

const cache = new WeakMap<View, OnNetworks>();
/**
 * Caches the endpoint assignment of each task, by phase. Changing a task creates a new object and
 * thus a new key, so a changed task starts with no cached assignments.
 */
const endpoints = new WeakMap<Task, Map<Phase, Assignment>>();
type Phase = "serving" | "draining" | "idle";

/**
 * Adds the overlay networks that a node needs, with their tasks and services on all nodes. The node
 * uses this data to configure its forwarding entries, DNS names and load balancer.
 */
export function addNetworks(
  set: Map<string, Assignment>,
  view: View,
  nodeId: string,
  ownTasks: readonly Task[],
): void {
  const needed = new Set<string>();
  for (const task of ownTasks) {
    if (!isOnNode(task.Status.State)) continue;
    for (const { NetworkID } of task.NetworksAttachments ?? []) needed.add(NetworkID);
  }
  // A node stays on a network as long as the allocator reserves an address for the node there.
  for (const { ID } of networksWithGateway(view, nodeId)) needed.add(ID);
  const networks = [...needed].sort().flatMap((id) => {
    const network = view.get("network", id);
    return network && isOverlay(network) && network.VNI !== undefined ? [network] : [];
  });
  if (networks.length === 0) return;
  for (const network of networks) {
    set.set(`network/${network.ID}`, networkOf(view, network, nodeId));
    for (const [key, endpoint] of endpointsOn(view, network.ID)) set.set(key, endpoint);
  }
  addServices(set, view, nodeId, networks);
}

function addServices(
  set: Map<string, Assignment>,
  view: View,
  nodeId: string,
  networks: readonly Network[],
): void {
  const ids = new Set(networks.map(({ ID }) => ID));
  const node = view.get("node", nodeId);
  const hasMesh = networks.some(({ Spec }) => Spec.Ingress);
  const services = new Set(hasMesh ? meshedServices(view) : []);
  for (const id of ids) for (const service of servicesOnNetwork(view, id)) services.add(service);
  for (const service of services) {
    const item = serviceOf(view, service, (id) => ids.has(id), node);
    if (item) set.set(`service/${service.ID}`, item);
  }
}

/** The service's names, addresses and ports on the networks that the node knows, if it has any. */
export function serviceOf(
  view: View,
  service: Service,
  isKnown: (networkId: string) => boolean,
  node?: Node,
): Assignment | undefined {
  const on = (service.Spec.TaskTemplate?.Networks ?? []).filter(({ Target = "" }) =>
    isKnown(Target)
  );
  const hasPorts = ingressPorts(service.Spec).length > 0 && isKnown(ingressNetwork(view)?.ID ?? "");
  const ports = hasPorts && !isClosed(service)
    ? publishedPorts(service.Spec, servedPorts(service))
    : [];
  if (on.length === 0 && !hasPorts) return undefined;
  const [meshed, localPorts] = hasLocalMesh(node) ? [[], ports] : [ports, []];
  const boundPorts = meshed.filter(({ addresses }) => addresses);
  const stack = service.Spec.Labels?.[STACK_LABEL];
  const assignment: ServiceAssignment = {
    name: service.Spec.Name ?? service.ID,
    networks: on.map(({ Target = "", Aliases = [], ...use }) => {
      const given = service.Endpoint?.VirtualIPs?.find(({ NetworkID }) => NetworkID === Target);
      const stable = withoutLength(given?.Addr ?? "");
      const isOwn = stable && isContainersAddress(view, service, Target, stable);
      const fixed = optionsOf(use).ipv4_address ?? (isOwn && stable);
      return {
        networkId: Target,
        aliases: Aliases,
        ...(fixed ? { fixed } : {}),
        ...(stable && !isOwn ? { vip: stable } : {}),
      };
    }),
    ...(meshed.length > 0 ? { ports: meshed.filter(({ addresses }) => !addresses) } : {}),
    ...(stack && { stack }),
    ...(ports.length > 0 || stack ? { since: service.CreatedAt } : {}),
    ...(boundPorts.length > 0 ? { boundPorts } : {}),
    ...(localPorts.length > 0 ? { localPorts } : {}),
    ...(hasPorts && isClosed(service) ? { isClosed: true as const } : {}),
  };
  return { kind: "service", id: service.ID, service: assignment };
}

function publishedPorts(spec: ServiceSpec, ports: readonly PortConfig[]): PublishedPort[] {
  const addressesOf = portAddresses(spec);
  return ports.flatMap((port) => {
    const { PublishedPort: published, TargetPort: target, Protocol, PublishMode } = port;
    if ((PublishMode ?? "ingress") !== "ingress" || !published || !target) return [];
    const addresses = addressesOf(port);
    const source = sourceOf(spec, published);
    return [{
      protocol: (Protocol ?? "tcp") as PublishedPort["protocol"],
      published,
      target,
      ...(port.Count ? { count: port.Count } : {}),
      ...(addresses ? { addresses } : {}),
      ...(source === "masquerade" ? {} : { source }),
    }];
  });
}

/** The task's endpoint; undefined if it cannot be reached on any network that the node knows. */
export function taskEndpoint(
  view: View,
  task: Task,
  isKnown: (networkId: string) => boolean,
): Assignment | undefined {
  const standalone = task.Spec.NetworkAttachmentSpec;
  // Skip stopped containers, which need no DNS names or forwarding entries. Their nodes still
  // stay attached to the network.
  if (!isOnNode(task.Status.State) || standalone?.Idle) return undefined;
  // A task on a dead node must not keep its successor's address.
  if (
    passesAddressOn(task) && compareStates(task.DesiredState, "shutdown") >= 0 &&
    phaseOf(view, task) === "idle"
  ) return portsOnly(task, isKnown);
  const isReached = task.NetworksAttachments?.some(({ NetworkID, Addresses }) =>
    (!standalone || Addresses) && isKnown(NetworkID)
  );
  return isReached ? endpointAssignment(view, task) : undefined;
}

/** The engine publishes a task's ports until its end, so its node must go on knowing them. */
function portsOnly(task: Task, isKnown: (networkId: string) => boolean): Assignment | undefined {
  const { publishing } = publishingOf(task);
  const networkId = task.NetworksAttachments?.find((one) => isOnMesh(task, one))?.NetworkID ?? "";
  const address = addressOn(task, networkId);
  if (!publishing || !address || !isKnown(networkId)) return undefined;
  const { ID: id, NodeID: nodeId = "", ServiceID: serviceId = "" } = task;
  const addresses = [{ networkId, address }];
  const endpoint = { nodeId, serviceId, names: [], addresses, publishing, serving: false };
  return { kind: "endpoint", id, endpoint };
}

function endpointsOn(view: View, networkId: string): readonly (readonly [string, Assignment])[] {
  let known = cache.get(view);
  if (known?.index !== view.index) {
    cache.set(view, known = { index: view.index, endpoints: new Map() });
  }
  const found = known.endpoints.get(networkId) ?? [...tasksOnNetwork(view, networkId)]
    .flatMap((task) => taskEndpoint(view, task, (id) => id === networkId) ?? [])
    .sort((a, b) => a.id < b.id ? -1 : 1)
    .map((endpoint) => [`endpoint/${endpoint.id}`, endpoint] as const);
  known.endpoints.set(networkId, found);
  return found;
}

/** The network with the addresses of the node and its peers. */
export function networkOf(view: View, network: Network, nodeId: string): Assignment {
  return { kind: "network", id: network.ID, network: networkAssignment(view, network, nodeId) };
}

function networkAssignment(view: View, network: Network, nodeId: string): NetworkAssignment {
  const gateway = network.Gateways?.[nodeId];
  const mtu = network.Spec.Driver?.Options?.[OPTION.mtu];
  const cluster = clusterOf(view);
  const port = cluster?.DataPathPort || CLUSTER_DEFAULTS.dataPathPort;
  const subnet6 = subnet6Of(network);
  const rangeOf = (id: string): { engineRange?: string } => {
    const engineRange = network.EngineRanges?.[id];
    return engineRange ? { engineRange } : {};
  };
  const encrypted = isEncrypted(network);
  const node = view.get("node", nodeId);
  const own = dataPathOf(node);
  const hasOwnProxy = ownProxyOn(view, network) !== undefined;
  return {
    name: network.Spec.Name ?? network.ID,
    vni: network.VNI ?? 0,
    port: encrypted ? encryptedPort(port) : port,
    subnet: subnetOf(network),
    ...(subnet6 ? { subnet6 } : {}),
    ...rangeOf(nodeId),
    ...(gateway === undefined ? {} : { gateway }),
    internal: network.Spec.Internal ?? false,
    ...(isSealedNetwork(network.Spec) && { isSealed: true as const }),
    ...(network.Spec.Ingress ? { ingress: true as const } : {}),
    ...(mtu === undefined ? {} : { mtu: Number(mtu) }),
    ...(encrypted ? { encryption: encryptionOf(cluster?.NetworkKeys ?? []) } : {}),
    peers: Object.entries(network.Gateways ?? {}).flatMap(([id, address]) => {
      const peer = id === nodeId ? undefined : view.get("node", id);
      const path = dataPathOf(peer);
      const addr = path && addressBetween(own, path);
      if (!peer || !addr) return [];
      const told = { nodeId: id, addr, gateway: address, ...rangeOf(id) };
      const mayPass = encrypted || !node || !isCut(view, node, peer, hasOwnProxy);
      return [mayPass ? told : { ...told, isCut: true as const }];
    }),
  };
}

function encryptionOf(keys: readonly StoredNetworkKey[]): NetworkEncryption {
  return { keys: keys.map(({ ID, Key }) => ({ id: ID, key: Key })), primary: primaryKey(keys) };
}

function phaseOf(view: View, task: Task): Phase {
  const nodeDown = view.get("node", task.NodeID ?? "")?.Status.State === "down";
  const runs = !nodeDown && task.Status.State === "running";
  const stays = compareStates(task.DesiredState, "shutdown") < 0;
  if (!runs) return "idle";
  return !stays ? "draining" : takesTraffic(task.Status) ? "serving" : "idle";
}

function publishingOf(task: Task): Pick<EndpointAssignment, "publishing"> {
  const { Spec: TaskTemplate, EndpointSpec = {}, Publishing } = task;
  const sealedVia = sealedRouteOf(task);
  if (!Publishing?.Ports.length && !sealedVia) return {};
  const ports = publishedPorts({ TaskTemplate, EndpointSpec }, Publishing?.Ports ?? []);
  const via = sealedVia ?? Publishing?.Via;
  return { publishing: { ports, ...(via && { via }) } };
}

function endpointAssignment(view: View, task: Task): Assignment {
  const phase = phaseOf(view, task);
  const made = endpoints.get(task) ?? new Map<Phase, Assignment>();
  endpoints.set(task, made);
  const known = made.get(phase);
  if (known) return known;
  const nameservers = task.Spec.NetworkAttachmentSpec?.Nameservers ??
    task.Spec.ContainerSpec?.DNSConfig?.Nameservers;
  const links = linksOf(task.Spec);
  const endpoint: EndpointAssignment = {
    nodeId: task.NodeID ?? "",
    ...(task.ServiceID === undefined ? {} : { serviceId: task.ServiceID }),
    ...(task.ServiceAnnotations?.Name ? { service: task.ServiceAnnotations.Name } : {}),
    ...(task.ServiceID === undefined && task.Name ? { container: task.Name } : {}),
    names: namesOf(view, task, phase),
    addresses: (task.NetworksAttachments ?? []).flatMap(({ NetworkID, Addresses, Address6 }) =>
      (Addresses ?? []).map((address) => ({
        networkId: NetworkID,
        address: withoutLength(address),
        ...(Address6 ? { address6: Address6 } : {}),
      }))
    ),
    ...(links.length > 0 ? { links } : {}),
    ...(task.NetworksAttachments?.some(({ OnNode }) => OnNode && isExternal(OnNode))
      ? { external: true as const }
      : {}),
    ...publishingOf(task),
    serving: phase === "serving",
    ...(phase === "draining" ? { draining: true as const } : {}),
    ...(nameservers?.length ? { nameservers } : {}),
  };
  const assignment: Assignment = { kind: "endpoint", id: task.ID, endpoint };
  made.set(phase, assignment);
  return assignment;
}

/**
 * The DNS names of a task. A service's task has its full name and, while it serves, its hostname
 * and its container's short id, as in Swarm, and Compose's name for it. A standalone container has
 * the name and the aliases that its user gave it.
 */
function namesOf(view: View, task: Task, phase: Phase): string[] {
  if (task.ServiceID !== undefined) {
    // The hostname resolves to a task only while the task is serving, because its successor can
    // have the same hostname.
    const { Name = "", Labels } = task.ServiceAnnotations ?? {};
    const more = phase === "serving" && !isOneOff(task.ServiceAnnotations)
      ? [hostnameOf(view, task), containerKey(task), replicaName(Name, Labels, task.Slot)]
      : [];
    return [taskName(task), ...more.filter((name) => name !== undefined)];
  }
  const aliases = (task.NetworksAttachments ?? []).flatMap(({ Aliases = [] }) => Aliases);
  return [...new Set([...(task.Name ? [task.Name] : []), ...aliases])];
}

function hostnameOf(view: View, task: Task): string | undefined {
  const hostname = task.Spec.ContainerSpec?.Hostname;
  if (!hostname) return undefined;
  const { ID: id = "", Description } = view.get("node", task.NodeID ?? "") ?? {};
  // The template is invalid, so the task's node could not create the container either.
  return unlessRefused(() =>
    expandHostname(hostname, task, {
      id,
      hostname: Description?.Hostname ?? "",
      architecture: Description?.Platform?.Architecture ?? "",
      os: Description?.Platform?.OS ?? "",
    })
  );
}
