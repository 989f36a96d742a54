import type { Node } from "../../model/node.ts";
import {
  networksOfService,
  networksOfTask,
  networksTouching,
  tasksOnNetwork,
} from "../../model/relations.ts";
import { isMeshed } from "../../model/service.ts";
import type { Service } from "../../model/service.ts";
import { isOnNode } from "../../model/task_transitions.ts";
import type { Applied, View } from "../../model/view.ts";
import { changesAssignments, hasSameNeeds, standsAlone } from "./assignments.ts";

/** A change for which `refreshTasks` is enough: one task, or the peers on one network. */
export interface Part {
  readonly kind: "task" | "network";
  readonly id: string;
}

/** Learns whose assignments may be out of date. */
export interface Reached {
  /** Without `part`, any assignment of the node may have changed. */
  node(nodeId: string, part?: Part): void;
  /** Any assignment may have changed on every node that has a network or runs the proxy. */
  networkedNodes(): void;
}

/**
 * Finds the nodes whose assignments the changes can affect. `view` is the state after the changes.
 * The work grows with the networks concerned, not with the cluster.
 */
export function findReach(view: View, changes: readonly Applied[], reached: Reached): void {
  const reach = new Reach(view, reached);
  for (const change of changes) reach.add(change);
  reach.finish();
}

class Reach {
  readonly #view: View;
  readonly #reached: Reached;
  /** For each network, what has changed for all nodes on it. */
  readonly #networks = new Map<string, Part[] | "anything">();
  #isEverywhere = false;

  constructor(view: View, reached: Reached) {
    this.#view = view;
    this.#reached = reached;
  }

  add(change: Applied): void {
    switch (change.table) {
      case "task":
        return this.#addTask(change);
      case "service":
        if (change.previous && isSameForNodes(change.previous, change.object)) return;
        for (const service of [change.object, change.previous ?? change.object]) {
          this.#addNetworks(networksOfService(service));
          if (isMeshed(service) || service.Domains) this.#isEverywhere = true;
        }
        return;
      case "network":
        return this.#addNetwork(change);
      case "node":
        if (change.previous && isSamePeer(change.previous, change.object)) return;
        return this.#addNetworks(networksTouching(this.#view, change.object.ID));
      case "cluster":
        this.#isEverywhere ||= change.object.NetworkKeys !== change.previous?.NetworkKeys ||
          JSON.stringify(change.object.Web) !== JSON.stringify(change.previous?.Web);
        return;
      case "certificate":
        this.#isEverywhere = true;
    }
  }

  finish(): void {
    if (this.#isEverywhere) this.#reached.networkedNodes();
    for (const [networkId, changed] of this.#networks) {
      for (const nodeId of nodesOnNetwork(this.#view, networkId)) {
        if (changed === "anything") this.#reached.node(nodeId);
        else for (const part of changed) this.#reached.node(nodeId, part);
      }
    }
  }

  #addNetworks(ids: Iterable<string>): void {
    for (const id of ids) this.#networks.set(id, "anything");
  }

  #addPart(networkId: string, part: Part): void {
    const changed = this.#networks.get(networkId);
    if (changed === undefined) this.#networks.set(networkId, [part]);
    else if (changed !== "anything") changed.push(part);
  }

  #addNetwork({ object: { ID: id, Gateways = {} }, previous }: Applied<"network">): void {
    // An update of a network only changes the nodes' addresses.
    if (previous) this.#addPart(id, { kind: "network", id });
    else this.#addNetworks([id]);
    // A node that gets or loses its address may get or lose the network, with all that is on it.
    for (const nodeId of Object.keys({ ...previous?.Gateways, ...Gateways })) {
      if (Gateways[nodeId] !== previous?.Gateways?.[nodeId]) this.#reached.node(nodeId);
    }
  }

  #addTask({ object, previous }: Applied<"task">): void {
    if (previous && !changesAssignments(previous, object)) return;
    const part: Part = { kind: "task", id: object.ID };
    const isProgress = previous !== undefined && hasSameNeeds(previous, object);
    for (const task of isProgress ? [object] : [object, previous]) {
      if (!task?.NodeID) continue;
      const isPart = isProgress || standsAlone(this.#view, task);
      this.#reached.node(task.NodeID, isPart ? part : undefined);
      for (const id of networksOfTask(task)) this.#addPart(id, part);
    }
  }
}

/** Nodes do not learn how far a service's update, job or schedule is. */
function isSameForNodes(before: Service, after: Service): boolean {
  const text = ({ Spec, Endpoint, Domains }: Service) => JSON.stringify([Spec, Endpoint, Domains]);
  return text(before) === text(after);
}

/** Other nodes need a node's address, and must not send traffic to its tasks while it is down. */
function isSamePeer(before: Node, after: Node): boolean {
  return (before.Status.State === "down") === (after.Status.State === "down") &&
    before.Status.Addr === after.Status.Addr &&
    before.Description?.Overlay?.Addr === after.Description?.Overlay?.Addr;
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
