import { takesHttps, webContainerOf } from "../../model/networks/clear_paths.ts";
import { isEncrypted } from "../../model/networks/network.ts";
import type { Node } from "../../model/nodes/node.ts";
import {
  ingressNetwork,
  meshedServices,
  networksOfService,
  networksOfTask,
  networksWithGateway,
  publicNodes,
  servicesOnNetwork,
  tasksOnNetwork,
} from "../../model/relations.ts";
import { isClosed, isMeshed, type Service } from "../../model/services/service.ts";
import type { Task } from "../../model/tasks/task.ts";
import { isOnNode } from "../../model/tasks/task_transitions.ts";
import { type Applied, clusterOf, type View } from "../../model/view.ts";
import {
  assigning,
  changesAssignments,
  hasSameNeeds,
  type Part,
  sameValue,
  standsAlone,
} from "./assignments.ts";
import { mayHavePlainTasks, passesAddressOn } from "../../model/containers/plain.ts";
import { internetAddressesOf } from "../../model/networks/internet_addresses.ts";
import { hasPublicIPv4 } from "../../model/ports/exposure.ts";
import { portsOfTask } from "./port_limits.ts";
import type { Cluster } from "../../model/cluster/cluster.ts";

/** Learns that one part of a node's assignments may be out of date, or without `part`, any. */
type Reached = (nodeId: string, part?: Part) => void;

/**
 * Finds the nodes whose assignments the changes can affect. `view` is the state after the changes.
 * The work grows with the size of the networks concerned. The routing mesh's network has all nodes.
 */
export function findReach(view: View, changes: readonly Applied[], reached: Reached): void {
  const reach = new Reach(view, reached);
  for (const change of changes) reach.add(change);
  reach.finish();
  for (const feature of assigning(view.features)) {
    for (const change of changes) for (const id of feature.reach?.(view, change) ?? []) reached(id);
  }
}

class Reach {
  readonly #view: View;
  readonly #reached: Reached;
  /** For each network, what has changed for all nodes on it. */
  readonly #networks = new Map<string, Part[] | "anything">();
  /** Ids of the proxy's services, current or former, whose nodes need new settings. */
  readonly #proxies = new Set<string>();

  constructor(view: View, reached: Reached) {
    this.#view = view;
    this.#reached = reached;
  }

  add(change: Applied): void {
    switch (change.table) {
      case "task":
        return this.#addTask(change);
      case "service":
        return this.#addService(change);
      case "network":
        return this.#addNetwork(change);
      case "node":
        return this.#addNode(change);
      case "cluster":
        return this.#addCluster(change);
    }
  }

  finish(): void {
    for (const serviceId of this.#proxies) {
      for (const { NodeID } of this.#view.tasksOfService(serviceId)) {
        if (NodeID !== undefined) this.#reached(NodeID);
      }
    }
    for (const [networkId, changed] of this.#networks) {
      for (const nodeId of nodesOnNetwork(this.#view, networkId)) {
        if (changed === "anything") this.#reached(nodeId);
        else for (const part of changed) this.#reached(nodeId, part);
      }
    }
  }

  #addPart(networkIds: readonly string[], part: Part): void {
    for (const id of networkIds) {
      const changed = this.#networks.get(id);
      if (changed === undefined) this.#networks.set(id, [part]);
      else if (changed !== "anything") changed.push(part);
    }
  }

  #addProxy(cluster = clusterOf(this.#view)): void {
    if (cluster?.Web?.ServiceID !== undefined) this.#proxies.add(cluster.Web.ServiceID);
  }

  #addTask({ object, previous }: Applied<"task">): void {
    if (previous && !changesAssignments(previous, object)) return;
    const part: Part = { kind: "task", id: object.ID };
    const service = blockedBy(this.#view.get("node", object.NodeID ?? "")) &&
      this.#view.get("service", object.ServiceID ?? "");
    if (service) this.#addPorts([service]);
    const isProgress = previous !== undefined && hasSameNeeds(previous, object);
    for (const task of isProgress ? [object] : [object, previous]) {
      if (!task?.NodeID) continue;
      this.#reached(task.NodeID, isProgress || standsAlone(this.#view, task) ? part : undefined);
      if (!(isProgress && isStarting(task))) this.#addEndpoint(task);
    }
  }

  /** A task also decides whether its service's address is a virtual one. */
  #addEndpoint(task: Task): void {
    this.#addPart(networksOfTask(task), { kind: "task", id: task.ID });
    const service = this.#view.get("service", task.ServiceID ?? "");
    if (!service || !mayHavePlainTasks(service)) return;
    this.#addPart(networksOfService(service), { kind: "service", id: service.ID });
  }

  #addService({ object, previous }: Applied<"service">): void {
    if (previous && sameValue(seenByNodes(previous), seenByNodes(object))) return;
    const part: Part = { kind: "service", id: object.ID };
    for (const service of previous ? [object, previous] : [object]) {
      const mesh = isMeshed(service) ? ingressNetwork(this.#view) : undefined;
      this.#addPart([...networksOfService(service), ...(mesh ? [mesh.ID] : [])], part);
      if (service.Domains) this.#addProxy();
    }
    this.#addOwnProxy(object, previous);
    if (!previous?.Spec.EndpointSpec?.Ports?.length) return;
    // A label can open or close the ports that the engine publishes for a task.
    for (const task of this.#view.tasksOfService(object.ID)) {
      const hasPorts = task.NodeID && portsOfTask(task).length > 0;
      if (hasPorts) this.#reached(task.NodeID!, { kind: "task", id: task.ID });
    }
  }

  /** A network's peers are cut while a service on it takes HTTPS, and is not alone there. */
  #addOwnProxy(service: Service, previous: Service | undefined): void {
    const versions = previous ? [service, previous] : [service];
    for (const id of versions.flatMap(networksOfService)) {
      const isConcerned = versions.some(takesHttps) ||
        [...servicesOnNetwork(this.#view, id)].some(takesHttps);
      if (isConcerned) this.#addPart([id], { kind: "network", id });
    }
  }

  #addNetwork({ object: { ID: id, Gateways = {} }, previous }: Applied<"network">): void {
    // An update of a network changes the nodes' addresses. A new subnet takes them all away.
    if (previous) this.#addPart([id], { kind: "network", id });
    else this.#networks.set(id, "anything");
    // A changed address can add or remove the whole network on that node, including its endpoints.
    for (const nodeId of Object.keys({ ...previous?.Gateways, ...Gateways })) {
      if (Gateways[nodeId] !== previous?.Gateways?.[nodeId]) this.#reached(nodeId);
    }
  }

  /** Other nodes need a node's address, and must not send traffic to its tasks while it is down. */
  #addNode({ op, object, previous }: Applied<"node">): void {
    // Only the proxies of managers serve the dashboard's domain.
    if (previous && previous.Role !== object.Role) this.#reached(object.ID);
    if (op === "remove" || !sameValue(exposureFacts(previous), exposureFacts(object))) {
      this.#addExposure(object);
    }
    if (
      op === "remove" ? blockedBy(object) : !sameValue(guardFacts(previous), guardFacts(object))
    ) {
      this.#addPorts(meshedServices(this.#view));
    }
    if (!previous || !hasSameAddress(previous, object) || !hasSameCuts(previous, object)) {
      for (const { ID: id } of networksWithGateway(this.#view, object.ID)) {
        this.#addPart([id], { kind: "network", id });
      }
    }
    if (previous && (previous.Status.State === "down") === (object.Status.State === "down")) return;
    for (const task of this.#view.tasksOfNode(object.ID)) this.#addEndpoint(task);
  }

  /** The firewall of a node limits these services' ports on all others. */
  #addPorts(services: Iterable<Service>): void {
    const mesh = ingressNetwork(this.#view);
    if (!mesh) return;
    for (const { ID: id } of services) this.#addPart([mesh.ID], { kind: "service", id });
  }

  /** A node also decides what is open on others: by constraints that it meets, and by its LAN. */
  #addExposure(changed: Node): void {
    this.#reached(changed.ID);
    const others = publicNodes(this.#view);
    const hasConstraints = others.length > 0 &&
      [...this.#view.all("service")].some(({ Spec }) =>
        Spec.EndpointSpec?.Ports?.length && Spec.TaskTemplate?.Placement?.Constraints?.length
      );
    for (const node of others) {
      if (hasConstraints || !hasPublicIPv4(node)) this.#reached(node.ID);
    }
  }

  #addCluster({ object, previous }: Applied<"cluster">): void {
    if (!sameValue(openingFacts(object), openingFacts(previous))) {
      for (const { ID } of this.#view.all("node")) this.#reached(ID);
    }
    if (!sameValue(object.Web, previous?.Web)) {
      this.#addProxy(object);
      this.#addProxy(previous);
    }
    const hasNewKeys = !sameValue(object.NetworkKeys, previous?.NetworkKeys);
    const hasNewCuts = !sameValue(decidesCuts(object), previous && decidesCuts(previous));
    if (!hasNewKeys && !hasNewCuts) return;
    for (const network of this.#view.all("network")) {
      const isConcerned = isEncrypted(network) ? hasNewKeys : hasNewCuts;
      if (isConcerned) this.#addPart([network.ID], { kind: "network", id: network.ID });
    }
  }
}

/** The endpoint of a service's task stays the same from its assignment until it runs. */
function isStarting(task: Task): boolean {
  return task.ServiceID !== undefined && task.Status.State !== "running" && !passesAddressOn(task);
}

/** Nodes do not learn how far a service's update, job or schedule is. */
function seenByNodes(service: Service): unknown {
  return [
    service.Spec,
    service.Endpoint,
    service.Domains,
    isClosed(service),
    mayHavePlainTasks(service),
  ];
}

/** What the limits of ports read of the cluster. */
const openingFacts = (cluster: Cluster | undefined): unknown => [
  cluster?.Founder,
  cluster?.Web?.ServiceID,
  cluster?.Web?.Dashboard?.Port,
];

const blockedBy = (node: Node | undefined): boolean =>
  Boolean(node?.Description?.Overlay?.Blocked?.length);

/** What `carriedBlocks` reads of a node. */
const guardFacts = (node: Node | undefined): unknown =>
  blockedBy(node) &&
  [node!.Description!.Overlay!.Blocked, node!.Spec.Availability, node!.Status.State === "down"];

/** What `exposureOn` and the label `fleet.mesh` read of a node. */
function exposureFacts(node: Node | undefined): unknown {
  if (!node) return undefined;
  const { Hostname, Overlay } = node.Description ?? {};
  const { Name, Labels } = node.Spec;
  const addresses = [internetAddressesOf(node), Overlay?.Subnets6, Overlay?.Addr];
  return [Name, Labels, node.Role, Hostname, ...addresses];
}

function hasSameAddress(before: Node, after: Node): boolean {
  return before.Status.Addr === after.Status.Addr &&
    before.Description?.Overlay?.PublicAddr === after.Description?.Overlay?.PublicAddr &&
    before.Description?.Overlay?.Addr === after.Description?.Overlay?.Addr;
}

function hasSameCuts(before: Node, after: Node): boolean {
  return before.MayUseClear === after.MayUseClear &&
    before.KeepsPrivatePaths === after.KeepsPrivatePaths &&
    before.Tunnel?.Addr === after.Tunnel?.Addr &&
    webContainerOf(before) === webContainerOf(after);
}

function decidesCuts({ Tunnel, TunnelOff, Levels, MigratingFrom }: Cluster): unknown {
  return [Tunnel?.Subnet, TunnelOff?.Subnet, Levels, MigratingFrom];
}

/** The nodes whose assignments include the network: those with an address or a container on it. */
function nodesOnNetwork(view: View, networkId: string): Set<string> {
  const network = view.get("network", networkId);
  // Only overlay networks are assigned. A removed network may have been one.
  if (network && network.VNI === undefined) return new Set();
  const nodes = new Set(Object.keys(network?.Gateways ?? {}));
  for (const { NodeID, Status } of tasksOnNetwork(view, networkId)) {
    if (NodeID !== undefined && isOnNode(Status.State)) nodes.add(NodeID);
  }
  return nodes;
}
