import { compareStates, isTerminal } from "../../model/task_state.ts";
import { timeText } from "../../model/meta.ts";
import { isOverlay, macOf, withoutLength } from "../../model/network.ts";
import type { Network } from "../../model/network.ts";
import type { Node } from "../../model/node.ts";
import { ingressPorts, isMeshed } from "../../model/service.ts";
import type { Service } from "../../model/service.ts";
import { assertTransition } from "../../model/task_transitions.ts";
import type { NetworkAttachment, Task } from "../../model/task.ts";
import type { Applied, Change, View } from "../../model/view.ts";
import { AddressPool, WARN_AT } from "./address_pool.ts";
import { occupiesNode, Room } from "./room.ts";

/** Address usage of one network. */
export interface Usage {
  readonly network: Network;
  /** Number of addresses held by services, tasks, containers and nodes. */
  readonly used: number;
  /** Number of addresses held by nodes. */
  readonly nodes: number;
  readonly capacity: number;
}

/** An address that one object holds on a network. */
interface Claim {
  readonly networkId: string;
  readonly address: string;
  readonly owner: string;
}

/** Describes a type of object that holds addresses, such as a task or a service. */
interface Holders<O> {
  readonly claims: (object: O) => readonly Claim[];
  /** Whether a change to `object` can require a new allocation. */
  readonly concerns: (object: O) => boolean;
}

type Followed<O> = Pick<Applied, "op"> & { readonly object: O; readonly previous?: O };

/**
 * Assigns addresses on overlay networks to services (virtual addresses), tasks and nodes. An
 * address is in use only while a live object holds it, so no address can leak. {@link resync}
 * rebuilds the state from all objects, {@link apply} updates it incrementally, and {@link audit}
 * checks that both give the same result.
 */
export class Allocator {
  #pools = new Map<string, AddressPool>();

  /** Rebuilds the address pools from the stored objects. */
  resync(view: View): void {
    const before = this.#pools;
    this.#pools = new Map();
    for (const network of sorted(view.all("network"))) this.#addNetwork(network);
    for (const claim of allClaims(view)) this.#claim(claim);
    for (const [id, address] of newestAddresses(view)) this.#pools.get(id)?.continueBehind(address);
    for (const [id, pool] of this.#pools) {
      const earlier = before.get(id);
      if (earlier) pool.continueFrom(earlier);
    }
  }

  /** Applies one stored change. Returns whether there may be something to allocate. */
  apply(change: Applied): boolean {
    switch (change.table) {
      case "network":
        if (change.op === "remove") this.#pools.delete(change.object.ID);
        else if (!change.previous) this.#addNetwork(change.object);
        return this.#follow(NETWORKS, change);
      case "service":
        return this.#follow(SERVICES, change);
      case "task":
        return this.#follow(TASKS, change);
      case "node":
        return change.op !== "update" || isOtherNode(change.object, change.previous);
      default:
        return false;
    }
  }

  #follow<O>({ claims, concerns }: Holders<O>, { op, object, previous }: Followed<O>): boolean {
    if (op !== "create") { for (const claim of claims(previous ?? object)) this.#release(claim); }
    if (op !== "remove") { for (const claim of claims(object)) this.#claim(claim); }
    return concerns(object) || (previous !== undefined && concerns(previous));
  }

  /**
   * Lists the differences between the incrementally updated state and the stored objects. The list
   * is empty unless there is a bug.
   */
  audit(view: View): string[] {
    const fresh = new Allocator();
    fresh.resync(view);
    const wrong: string[] = [];
    for (const id of new Set([...this.#pools.keys(), ...fresh.#pools.keys()])) {
      const [mine, real] = [
        this.#pools.get(id)?.claims() ?? [],
        fresh.#pools.get(id)?.claims() ?? [],
      ];
      if (mine.join() === real.join()) continue;
      const name = view.get("network", id)?.Spec.Name ?? id;
      for (const line of mine) if (!real.includes(line)) wrong.push(`${name}: ${line} is not held`);
      for (const line of real) if (!mine.includes(line)) wrong.push(`${name}: ${line} was missed`);
    }
    return wrong.sort();
  }

  /** Networks with at least 80 % of their addresses in use. */
  nearlyFull(view: View): Usage[] {
    return this.usages(view).filter(({ used, capacity }) => used >= WARN_AT * capacity);
  }

  usages(view: View): Usage[] {
    return [...this.#pools].sort(([a], [b]) => a < b ? -1 : 1).flatMap(([id, pool]) => {
      const network = view.get("network", id);
      if (!network) return [];
      const nodes = Object.keys(network.Gateways ?? {}).length;
      return [{ network, used: pool.used, nodes, capacity: pool.capacity }];
    });
  }

  /** Returns the changes that assign missing addresses and release unneeded ones. */
  allocate(view: View, nowMs: number): Change[] {
    const pass = new Pass(view, this.#pools, nowMs);
    // Allocate for nodes first: a task cannot start, even with an address, until its node has an
    // address on the same network.
    const changes = [...pass.gateways(), ...pass.services(), ...pass.tasks()];
    // Undo this pass's assignments in the pools. An address is marked as used only once its change
    // has been stored.
    pass.undo();
    return changes;
  }

  #addNetwork(network: Network): void {
    const config = network.IPAMOptions?.Config?.[0];
    if (isOverlay(network) && config?.Subnet) this.#pools.set(network.ID, new AddressPool(config));
  }

  #claim({ networkId, address, owner }: Claim): void {
    this.#pools.get(networkId)?.claim(address, owner);
  }

  #release({ networkId, address, owner }: Claim): void {
    this.#pools.get(networkId)?.release(address, owner);
  }
}

/**
 * One allocation pass over all objects. An address that the pass assigns counts as used until the
 * end of the pass.
 */
class Pass {
  readonly #view: View;
  readonly #pools: ReadonlyMap<string, AddressPool>;
  readonly #nowMs: number;
  readonly #taken: (() => void)[] = [];
  /**
   * Maps the id of each service that is waiting for a virtual address to the id of the network that
   * has run out of addresses.
   */
  readonly #waiting = new Map<string, string>();
  /**
   * The nodes' addresses by network id, including the changes that {@link gateways} has made in
   * this pass.
   */
  readonly #gateways = new Map<string, Readonly<Record<string, string>>>();
  #room: Room | undefined;
  /** Id of the network of the routing mesh. */
  readonly #mesh: string | undefined;

  constructor(view: View, pools: ReadonlyMap<string, AddressPool>, nowMs: number) {
    this.#view = view;
    this.#pools = pools;
    this.#nowMs = nowMs;
    this.#mesh = [...view.all("network")].find(({ Spec }) => Spec.Ingress)?.ID;
  }

  undo(): void {
    for (const giveBack of this.#taken.reverse()) giveBack();
  }

  *services(): Iterable<Change> {
    for (const service of sorted(this.#view.all("service"))) {
      const wanted = this.#vipNetworks(service);
      const had = service.Endpoint?.VirtualIPs ?? [];
      const kept = had.filter(({ NetworkID }) => wanted.includes(NetworkID ?? ""));
      const vips = [...kept];
      for (const networkId of wanted) {
        if (kept.some(({ NetworkID }) => NetworkID === networkId)) continue;
        const isRoom = this.#free(networkId) > this.#roomForNodes().kept(networkId);
        const address = isRoom ? this.#take(networkId, vipOwner(service)) : undefined;
        // If the routing mesh's network is full, the service goes ahead without a virtual address
        // there. It has no need to wait, because no packets are ever sent to that address.
        if (address === undefined) {
          if (networkId !== this.#mesh) this.#waiting.set(service.ID, networkId);
        } else vips.push({ NetworkID: networkId, Addr: this.#withLength(networkId, address) });
      }
      if (vips.length === had.length && kept.length === had.length) continue;
      const { VirtualIPs: _, ...endpoint } = service.Endpoint ?? {};
      const Endpoint = vips.length > 0 ? { ...endpoint, VirtualIPs: vips } : endpoint;
      yield { op: "update", table: "service", object: { ...service, Endpoint } };
    }
  }

  *tasks(): Iterable<Change> {
    const waiting = [
      ...[...this.#view.waitingTasks()].filter(({ Status }) => Status.State === "new"),
      ...[...this.#view.attachedTasks()].filter((task) => this.#comesBack(task)),
    ].filter(({ DesiredState }) => compareStates(DesiredState, "shutdown") < 0);
    // The oldest task comes first, so that no task waits forever.
    waiting.sort((a, b) =>
      a.CreatedAt === b.CreatedAt ? (a.ID < b.ID ? -1 : 1) : a.CreatedAt < b.CreatedAt ? -1 : 1
    );
    for (const task of waiting) {
      const outcome = this.#attach(task);
      const now = timeText(this.#nowMs);
      if (typeof outcome === "string") {
        if (task.Status.Err === outcome) continue;
        const Message = task.Status.State === "new" ? "pending task allocation" : "no address";
        const Status = { ...task.Status, Timestamp: now, Message, Err: outcome };
        yield { op: "update", table: "task", object: { ...task, Status } };
        continue;
      }
      const { Err: _, ...status } = task.Status;
      const object: Task = {
        ...task,
        ...(outcome.length > 0 ? { NetworksAttachments: outcome } : {}),
        Status: task.Status.State === "new"
          ? { ...status, State: "pending", Timestamp: now, Message: "pending task scheduling" }
          : { ...status, Timestamp: now, Message: "started" },
      };
      assertTransition("allocator", task, object);
      yield { op: "update", table: "task", object };
    }
  }

  /**
   * True if the task represents a standalone container that has started again after its address was
   * released.
   */
  #comesBack(task: Task): boolean {
    const spec = task.Spec.NetworkAttachmentSpec;
    if (!spec || spec.Idle || !occupiesNode(task)) return false;
    return (task.NetworksAttachments ?? []).some(({ NetworkID, Addresses }) =>
      !Addresses && this.#pools.has(NetworkID)
    );
  }

  /**
   * Gives each node an address on every network that the node's tasks use. When the node's last
   * task on a network ends, the address is kept until that task's replacement has been scheduled.
   * Otherwise, every restart would delete and recreate the network on the node. If the network has
   * few free addresses, the address is released at once.
   */
  *gateways(): Iterable<Change> {
    const needed = new Map<string, Set<string>>();
    const followed = awaitingSuccessor(this.#view);
    for (const task of this.#view.attachedTasks()) {
      if (!task.NodeID || !task.NetworksAttachments) continue;
      const isThere = occupiesNode(task);
      if (!isThere && !followed(task)) continue;
      for (const { NetworkID } of task.NetworksAttachments) {
        const pool = this.#pools.get(NetworkID);
        if (!pool || (!isThere && pool.used >= WARN_AT * pool.capacity)) continue;
        const nodes = needed.get(NetworkID) ?? new Set();
        needed.set(NetworkID, nodes.add(task.NodeID));
      }
    }
    const meshed = [...this.#view.all("service")].some(isMeshed);
    for (const network of sorted(this.#view.all("network"))) {
      if (!this.#pools.has(network.ID)) continue;
      // A published port accepts connections on every node, so every node needs an address on the
      // routing mesh's network.
      if (network.Spec.Ingress && meshed) {
        needed.set(network.ID, new Set([...this.#view.all("node")].map(({ ID }) => ID)));
      }
      const nodes = needed.get(network.ID) ?? new Set<string>();
      const had = network.Gateways ?? {};
      const next: Record<string, string> = {};
      let changed = false;
      for (const [nodeId, address] of Object.entries(had)) {
        if (nodes.has(nodeId)) next[nodeId] = address;
        else changed = true;
      }
      for (const nodeId of [...nodes].sort()) {
        if (next[nodeId] !== undefined) continue;
        const address = this.#take(network.ID, gatewayOwner(nodeId));
        if (address === undefined) continue;
        next[nodeId] = address;
        changed = true;
      }
      this.#gateways.set(network.ID, next);
      if (changed) {
        yield { op: "update", table: "network", object: { ...network, Gateways: next } };
      }
    }
  }

  /**
   * Returns the task's attachments with their addresses, or a message explaining why the addresses
   * cannot be assigned yet.
   */
  #attach(task: Task): readonly NetworkAttachment[] | string {
    const full = this.#waiting.get(task.ServiceID ?? "");
    if (full !== undefined) return this.#fullSentence(full, "the service's virtual address");
    const room = this.#roomForNodes();
    const whom = task.Spec.NetworkAttachmentSpec ? "the container" : "the task";
    const wanted = task.NetworksAttachments ?? [];
    // Check all networks before assigning anything, so that a task that has to wait does not hold
    // addresses that other tasks could use.
    for (const { NetworkID, Name = NetworkID, Addresses } of wanted) {
      const network = this.#view.get("network", NetworkID);
      if (!network) return `network ${Name} does not exist any more`;
      if (!isOverlay(network)) continue;
      const left = this.#free(NetworkID) - (Addresses?.[0] === undefined ? 1 : 0);
      if (left < room.kept(NetworkID, { nodeId: task.NodeID })) {
        return this.#fullSentence(NetworkID, whom);
      }
    }
    const attachments: NetworkAttachment[] = [];
    for (const attachment of wanted) {
      const { NetworkID, Addresses } = attachment;
      if (!isOverlay(this.#view.get("network", NetworkID)!)) {
        attachments.push(attachment);
        continue;
      }
      const asked = Addresses?.[0];
      const address = asked === undefined
        ? this.#take(NetworkID, taskOwner(task), task.Spec.NetworkAttachmentSpec?.LastAddress)
        : withoutLength(asked);
      if (address === undefined) return this.#fullSentence(NetworkID, whom);
      attachments.push({
        ...attachment,
        Addresses: [this.#withLength(NetworkID, address)],
        MAC: macOf(address),
      });
    }
    for (const { NetworkID } of attachments) room.expect(NetworkID, task.NodeID);
    return attachments;
  }

  #roomForNodes(): Room {
    return this.#room ??= new Room(
      this.#view,
      (networkId, nodeId) =>
        !this.#pools.has(networkId) || this.#gateways.get(networkId)?.[nodeId] !== undefined,
    );
  }

  #vipNetworks(service: Service): string[] {
    if (service.Spec.EndpointSpec?.Mode === "dnsrr") return [];
    const targets = (service.Spec.TaskTemplate?.Networks ?? []).map(({ Target }) => Target ?? "");
    // As in Swarm, the routing mesh's network comes first. A virtual address on that network tells
    // API clients that the service publishes ports.
    if (this.#mesh !== undefined && ingressPorts(service.Spec).length > 0) {
      targets.unshift(this.#mesh);
    }
    return [...new Set(targets)].filter((id) => this.#pools.has(id));
  }

  #take(networkId: string, owner: string, before?: string): string | undefined {
    const pool = this.#pools.get(networkId);
    const again = before === undefined ? undefined : pool?.takeAgain(before, owner);
    const address = again ?? pool?.take(owner);
    if (pool && address !== undefined) this.#taken.push(() => pool.release(address, owner));
    return address;
  }

  #free(networkId: string): number {
    return this.#pools.get(networkId)?.free ?? 0;
  }

  /**
   * Builds the message saying that a network has run out of addresses. The message is stored in
   * every waiting task, so it contains no counts that vary: each new value would mean rewriting all
   * those tasks.
   */
  #fullSentence(networkId: string, whom: string): string {
    const network = this.#view.get("network", networkId);
    const subnet = network?.IPAMOptions?.Config?.[0]?.Subnet ?? "";
    const capacity = this.#pools.get(networkId)?.capacity ?? 0;
    return `network ${
      network?.Spec.Name ?? networkId
    } has no free address for ${whom}: all ${capacity} of ${subnet} are in use or kept for nodes, which need one each`;
  }

  #withLength(networkId: string, address: string): string {
    return `${address}/${this.#pools.get(networkId)?.length ?? 32}`;
  }
}

/**
 * Returns a predicate that is true for an ended task whose replacement has not been created or
 * scheduled yet. The predicate is always false if the ended task's node is down or drained.
 */
function awaitingSuccessor(view: View): (task: Task) => boolean {
  const replaced = new Set<string>();
  for (const { Replaces, DesiredState } of view.waitingTasks()) {
    if (Replaces === undefined || compareStates(DesiredState, "complete") > 0) continue;
    replaced.add(Replaces);
  }
  return ({ ID, ServiceID, NodeID, Status, DesiredState }) => {
    if (ServiceID === undefined || !isTerminal(Status.State)) return false;
    const node = view.get("node", NodeID ?? "");
    if (node?.Status.State === "down" || node?.Spec.Availability === "drain") return false;
    // `unseen` is true if the orchestrator has not yet reacted to the end of the task. It is false
    // for a job's task that completed successfully, because such a task is never replaced.
    const unseen = compareStates(DesiredState, "running") <= 0 ||
      (DesiredState === "complete" && Status.State !== "complete");
    return unseen || replaced.has(ID);
  };
}

const taskOwner = ({ ID }: Task) => `task ${ID}`;
const vipOwner = ({ ID }: Service) => `service ${ID}`;
const gatewayOwner = (nodeId: string) => `node ${nodeId}`;

const TASKS: Holders<Task> = {
  claims: (task) => {
    // An ended task has no container that could use its addresses.
    if (isTerminal(task.Status.State)) return [];
    return (task.NetworksAttachments ?? []).flatMap(({ NetworkID, Addresses }) =>
      (Addresses ?? []).map((address) => ({
        networkId: NetworkID,
        address: withoutLength(address),
        owner: taskOwner(task),
      }))
    );
  },
  concerns: ({ Status, NetworksAttachments }) =>
    Status.State === "new" || (NetworksAttachments?.length ?? 0) > 0,
};

const SERVICES: Holders<Service> = {
  claims: (service) =>
    (service.Endpoint?.VirtualIPs ?? []).map(({ NetworkID, Addr }) => ({
      networkId: NetworkID ?? "",
      address: withoutLength(Addr ?? ""),
      owner: vipOwner(service),
    })),
  concerns: (service) =>
    (service.Spec.TaskTemplate?.Networks?.length ?? 0) > 0 || isMeshed(service) ||
    (service.Endpoint?.VirtualIPs?.length ?? 0) > 0,
};

const NETWORKS: Holders<Network> = {
  claims: ({ ID, Gateways }) =>
    Object.entries(Gateways ?? {}).map(([nodeId, address]) => ({
      networkId: ID,
      address,
      owner: gatewayOwner(nodeId),
    })),
  concerns: isOverlay,
};

/**
 * Maps each network's id to the address of the newest task on that network, even if the task has
 * ended. A new leader resumes allocation after this address, to avoid reusing the most recently
 * released addresses.
 */
function newestAddresses(view: View): Map<string, string> {
  const newest = new Map<string, { readonly task: Task; readonly address: string }>();
  for (const task of view.attachedTasks()) {
    for (const { NetworkID, Addresses } of task.NetworksAttachments ?? []) {
      const address = Addresses?.[0];
      const known = newest.get(NetworkID);
      if (address === undefined || (known && !isNewer(task, known.task))) continue;
      newest.set(NetworkID, { task, address: withoutLength(address) });
    }
  }
  return new Map([...newest].map(([id, { address }]) => [id, address]));
}

/** Whether `a` was created after `b`. Ties are broken by id. */
function isNewer(a: Task, b: Task): boolean {
  return a.CreatedAt === b.CreatedAt ? a.ID > b.ID : a.CreatedAt > b.CreatedAt;
}

function* allClaims(view: View): Iterable<Claim> {
  for (const network of sorted(view.all("network"))) yield* NETWORKS.claims(network);
  for (const service of sorted(view.all("service"))) yield* SERVICES.claims(service);
  for (const task of sorted(view.attachedTasks())) yield* TASKS.claims(task);
}

/** Whether a node has changed in a way that affects where tasks can be scheduled. */
function isOtherNode(node: Node, before: Node | undefined): boolean {
  return node.Status.State !== before?.Status.State ||
    node.Spec.Availability !== before.Spec.Availability;
}

function sorted<T extends { readonly ID: string }>(objects: Iterable<T>): T[] {
  return [...objects].sort((a, b) => a.ID < b.ID ? -1 : 1);
}
