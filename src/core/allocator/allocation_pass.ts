import { inRange } from "../../base/address_range.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import { timeText } from "../../model/meta.ts";
import {
  isOverlay,
  macOf,
  type Network,
  subnetOf,
  withoutLength,
} from "../../model/networks/network.ts";
import {
  ingressNetwork,
  meshedServices,
  networksOfService,
  networksOfTask,
  servicesOnNetwork,
  tasksOnNetwork,
} from "../../model/relations.ts";
import { ingressPorts, type Service } from "../../model/services/service.ts";
import { assertTransition, isOnNode } from "../../model/tasks/task_transitions.ts";
import type { NetworkAttachment, Task } from "../../model/tasks/task.ts";
import type { Change, View } from "../../model/view.ts";
import { type AddressPool, WARN_AT } from "./address_pool.ts";
import { gatewayOwner, holdsAddresses, sortedById, taskOwner, TASKS, vipOwner } from "./claims.ts";
import { keptGateway } from "../../model/networks/kept_subnets.ts";
import { formerAddressOf } from "../../model/networks/former_addresses.ts";
import { type Gateways, Room } from "./room.ts";
import { hasFixedAddress, optionsOf } from "../../model/networks/endpoint_options.ts";
import { isLan } from "../../model/networks/node_networks.ts";
import { addressesIn } from "../../base/cidr.ts";
import { ipv6For, subnet6Of } from "../../model/networks/ipv6_addresses.ts";
import { takenMessage } from "./fixed_addresses.ts";
import { isOldAddress, renumberCommand } from "../../model/networks/renumbering.ts";
import { followsCompose } from "../../model/stacks/compose_labels.ts";
import { addressOn, mayHavePlainTasks } from "../../model/containers/plain.ts";
import {
  firstNodeOf,
  isBeingShared,
  isSharedNetwork,
  shareCommand,
} from "../../model/networks/shared_networks.ts";

/** What the allocator remembers between passes. */
interface Memory {
  readonly pools: ReadonlyMap<string, AddressPool>;
  /** Ids of the nodes that the scheduler may choose. */
  readonly choosable: ReadonlySet<string>;
  /** Sorted ids of the networks to look at. */
  readonly due: readonly string[];
}

/**
 * One allocation pass over the due networks and all new tasks. An address that the pass assigns is
 * reserved only until the pass ends.
 */
export class AllocationPass {
  /**
   * The networks that stay due even if nothing on them changes: the pass has proposed a change,
   * which may be refused, or something there waits.
   */
  readonly unsettled = new Set<string>();
  readonly #due: readonly string[];
  readonly #view: View;
  readonly #pools: ReadonlyMap<string, AddressPool>;
  readonly #nowMs: number;
  readonly #taken: (() => void)[] = [];
  /**
   * The services that wait for a virtual address. Maps each service's id to the id of the network
   * that has run out of addresses.
   */
  readonly #waiting = new Map<string, string>();
  /** The services whose addresses this pass changes. Their plain tasks wait until that is stored. */
  readonly #changing = new Set<string>();
  /**
   * The nodes' addresses by network id, including the changes that {@link gateways} has made in
   * this pass.
   */
  readonly #gateways = new Map<string, Gateways>();
  readonly #room: Room;
  /** Id of the network of the routing mesh. */
  readonly #mesh: string | undefined;

  constructor(view: View, { pools, choosable, due }: Memory, nowMs: number) {
    this.#view = view;
    this.#pools = pools;
    this.#nowMs = nowMs;
    this.#due = due;
    this.#mesh = ingressNetwork(view)?.ID;
    this.#room = new Room(view, choosable, (networkId) => this.#gatewaysOf(networkId));
  }

  undo(): void {
    for (const giveBack of this.#taken.reverse()) giveBack();
  }

  *services(): Iterable<Change> {
    const services = new Set(this.#due.flatMap((id) => [
      ...servicesOnNetwork(this.#view, id),
      ...(id === this.#mesh ? meshedServices(this.#view) : []),
    ]));
    for (const service of sortedById(services)) {
      const wanted = this.#vipNetworks(service);
      const had = service.Endpoint?.VirtualIPs ?? [];
      const kept = had.filter(({ NetworkID = "", Addr = "" }) =>
        wanted.includes(NetworkID) && !isOldAddress(this.#view.get("network", NetworkID), Addr) &&
        !this.#isKeptByReplica(service, NetworkID, withoutLength(Addr))
      );
      const vips = [...kept];
      for (const networkId of wanted) {
        if (kept.some(({ NetworkID }) => NetworkID === networkId)) continue;
        this.unsettled.add(networkId);
        const isRoom = this.#free(networkId) > this.#room.kept(networkId);
        const owner = vipOwner(service);
        const address = isRoom
          ? this.#takeFormer(networkId, owner, service.Spec.Name) ?? this.#take(networkId, owner)
          : undefined;
        // A service waits if a network has no virtual address left for it. It does not wait for the
        // routing mesh's network, because no packets are ever sent to a virtual address there.
        if (address === undefined) {
          if (networkId !== this.#mesh) this.#waiting.set(service.ID, networkId);
        } else vips.push({ NetworkID: networkId, Addr: this.#withLength(networkId, address) });
      }
      if (vips.length === had.length && kept.length === had.length) continue;
      for (const id of networksOfService(service)) this.unsettled.add(id);
      this.#changing.add(service.ID);
      // An address of a new subnet takes the place of the old one.
      const order = [...had, ...vips].map(({ NetworkID }) => NetworkID);
      vips.sort((a, b) => order.indexOf(a.NetworkID) - order.indexOf(b.NetworkID));
      const { VirtualIPs: _, ...endpoint } = service.Endpoint ?? {};
      const Endpoint = vips.length > 0 ? { ...endpoint, VirtualIPs: vips } : endpoint;
      yield { op: "update", table: "service", object: { ...service, Endpoint } };
    }
  }

  /** Whether a container that was plain has the service's address, and is now one of its replicas. */
  #isKeptByReplica(service: Service, networkId: string, address: string): boolean {
    return mayHavePlainTasks(service) &&
      [...this.#view.tasksOfService(service.ID)].some((task) =>
        !task.Plain && holdsAddresses(task) && addressOn(task, networkId) === address
      );
  }

  *tasks(): Iterable<Change> {
    const returning = this.#due.filter((id) => this.#pools.has(id))
      .flatMap((id) => [...tasksOnNetwork(this.#view, id)].filter((task) => this.#comesBack(task)));
    for (const id of returning.flatMap(networksOfTask)) this.unsettled.add(id);
    const waiting = [
      ...[...this.#view.waitingTasks()].filter(({ Status }) => Status.State === "new"),
      ...new Set(returning),
    ].filter(({ DesiredState }) => compareStates(DesiredState, "shutdown") < 0);
    // The oldest task comes first, so that no task waits forever.
    waiting.sort((a, b) =>
      a.CreatedAt === b.CreatedAt ? (a.ID < b.ID ? -1 : 1) : a.CreatedAt < b.CreatedAt ? -1 : 1
    );
    for (const task of waiting) {
      if (task.Plain && this.#changing.has(task.ServiceID!)) continue;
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
    if (!spec || spec.Idle || !isOnNode(task.Status.State)) return false;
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
    const followed = awaitingSuccessor(this.#view);
    for (const id of this.#due) {
      const [network, pool] = [this.#view.get("network", id), this.#pools.get(id)];
      if (!network || !pool || !isOverlay(network)) continue;
      const nodes = this.#nodesNeeding(id, pool, followed);
      const first = firstNodeOf(this.#view, network);
      if (first) nodes.add(first.ID);
      for (const { NodeID } of network.Sharing?.Local ?? []) nodes.delete(NodeID);
      const had = network.Gateways ?? {};
      const next: Record<string, string> = {};
      let changed = false;
      for (const [nodeId, address] of Object.entries(had)) {
        if (nodes.has(nodeId)) next[nodeId] = address;
        else changed = true;
      }
      for (const nodeId of [...nodes].sort()) {
        if (next[nodeId] !== undefined || network.Next) continue;
        const kept = keptGateway(this.#view, network, nodeId);
        const address = kept && !Object.values(next).includes(kept)
          ? kept
          : this.#take(network.ID, gatewayOwner(nodeId));
        if (address === undefined) continue;
        next[nodeId] = address;
        changed = true;
      }
      this.#gateways.set(network.ID, next);
      if (!changed) continue;
      this.unsettled.add(id);
      const object = { ...network, Gateways: next, ...this.#engineRanges(network, pool, next) };
      yield { op: "update", table: "network", object };
    }
  }

  /** A node gets a block only when it joins, because its engine's network cannot change later. */
  #engineRanges(
    network: Network,
    pool: AddressPool,
    gateways: Gateways,
  ): Pick<Network, "EngineRanges"> {
    if (!network.Spec.Attachable) return {};
    const EngineRanges: Record<string, string> = {};
    // The owner's Compose projects on a shared network get their addresses from the engine.
    const size = isSharedNetwork(network.Spec) ? "large" : "small";
    for (const nodeId of Object.keys(gateways)) {
      const isNew = network.Gateways?.[nodeId] === undefined;
      const block = isNew
        ? pool.freeBlock(this.#formerOn(network.ID), size)
        : network.EngineRanges?.[nodeId];
      if (block === undefined) continue;
      EngineRanges[nodeId] = block;
      for (const address of isNew ? addressesIn(block) : []) {
        this.#take(network.ID, gatewayOwner(nodeId), address);
      }
    }
    return { EngineRanges };
  }

  #nodesNeeding(
    networkId: string,
    pool: AddressPool,
    followed: (task: Task) => boolean,
  ): Set<string> {
    // A published port accepts connections on every node, so every node needs an address on the
    // routing mesh's network.
    const [meshed] = networkId === this.#mesh ? meshedServices(this.#view) : [];
    if (meshed) return new Set([...this.#view.all("node")].map(({ ID }) => ID));
    const nodes = new Set<string>();
    for (const task of tasksOnNetwork(this.#view, networkId)) {
      if (!task.NodeID) continue;
      // A kept container has its node's address as its name server.
      if (isOnNode(task.Status.State) || task.Kept) nodes.add(task.NodeID);
      else if (followed(task) && pool.used < WARN_AT * pool.capacity) {
        nodes.add(task.NodeID);
        // The successor may be on other networks, so its progress would not make this one due.
        this.unsettled.add(networkId);
      }
    }
    return nodes;
  }

  /**
   * Returns the task's attachments with their addresses, or a message explaining why the addresses
   * cannot be assigned yet.
   */
  #attach(task: Task): readonly NetworkAttachment[] | string {
    const full = this.#waiting.get(task.ServiceID ?? "");
    if (full !== undefined) return this.#noAddressMessage(full, "the service's virtual address");
    const room = this.#room;
    const requester = task.Spec.NetworkAttachmentSpec ? "the container" : "the task";
    const wanted = task.NetworksAttachments ?? [];
    // Check all networks before assigning anything, so that a task that has to wait does not hold
    // addresses that other tasks could use.
    for (const attachment of wanted) {
      const { NetworkID, Name = NetworkID } = attachment;
      const network = this.#view.get("network", NetworkID);
      if (!network) return `network ${Name} does not exist any more`;
      if (!this.#pools.has(NetworkID)) continue;
      if (network.Next) return `network ${Name} gets its new subnet once its tasks have stopped`;
      if (isBeingShared(this.#view, network)) {
        return `network ${Name} is replacing a local one: see ${shareCommand(Name)}`;
      }
      const taken = takenMessage(this.#view, network, task, attachment);
      if (taken) return taken;
      const left = this.#free(NetworkID) - (this.#asked(task, attachment) === undefined ? 1 : 0);
      if (left < (isOverlay(network) ? room.kept(NetworkID, { nodeId: task.NodeID }) : 0)) {
        return this.#noAddressMessage(NetworkID, requester);
      }
    }
    const attachments: NetworkAttachment[] = [];
    for (const attachment of wanted) {
      const { NetworkID } = attachment;
      const pool = this.#pools.get(NetworkID);
      if (!pool) {
        attachments.push(attachment);
        continue;
      }
      // As with Docker, tasks stay at the start of a LAN's range: other machines have the rest.
      if (attachment.OnNode) pool.rewind();
      const name = task.Plain ? task.ServiceAnnotations?.Name : undefined;
      const address = this.#asked(task, attachment) ??
        this.#takeFormer(NetworkID, taskOwner(task), name) ??
        this.#take(NetworkID, taskOwner(task), task.Spec.NetworkAttachmentSpec?.LastAddress);
      if (address === undefined) return this.#noAddressMessage(NetworkID, requester);
      const network = this.#view.get("network", NetworkID)!;
      const subnet6 = task.ServiceID && subnet6Of(network);
      const { ipv6_address, mac_address } = optionsOf(attachment);
      attachments.push({
        ...attachment,
        Addresses: [this.#withLength(NetworkID, address)],
        MAC: mac_address?.toLowerCase() ?? macOf(address),
        ...(subnet6
          ? { Address6: ipv6_address ?? ipv6For(address, subnetOf(network), subnet6) }
          : {}),
      });
    }
    for (const { NetworkID } of attachments) room.expect(NetworkID, task.NodeID);
    return attachments;
  }

  /**
   * The address that a task brings along. On a full LAN, that of the task whose end it awaits. On
   * any full network, that of the stopped container of its slot.
   */
  #asked(task: Task, attachment: NetworkAttachment): string | undefined {
    const { NetworkID, Addresses, OnNode } = attachment;
    const inherits = OnNode && task.DesiredState === "ready";
    const old = this.#free(NetworkID) > 0 ? undefined : this.#stoppedIn(task) ??
      (inherits ? this.#view.get("task", task.Replaces ?? "") : undefined);
    const asked = Addresses?.[0] ?? optionsOf(attachment).ipv4_address ??
      this.#stableAddress(task, attachment) ??
      (old && TASKS.claims(old).find(({ networkId }) => networkId === NetworkID)?.address);
    return asked && withoutLength(asked);
  }

  /** A plain task has its service's address. With `dnsrr` there is none, so it has its predecessor's. */
  #stableAddress(task: Task, { NetworkID, OnNode }: NetworkAttachment): string | undefined {
    if (!task.Plain || OnNode || NetworkID === this.#mesh) return undefined;
    const { VirtualIPs = [] } = this.#view.get("service", task.ServiceID!)?.Endpoint ?? {};
    const subnet = subnetOf(this.#view.get("network", NetworkID)!);
    return VirtualIPs.find((one) => one.NetworkID === NetworkID)?.Addr ??
      sortedById(this.#view.tasksOfService(task.ServiceID!))
        .filter((old) =>
          old.Slot === task.Slot && holdsAddresses(old) && !hasFixedAddress(old.Spec)
        )
        .map((old) => addressOn(old, NetworkID))
        .find((address) => address && inRange(address, subnet));
  }

  #stoppedIn({ ServiceID = "", Slot, NodeID, ServiceAnnotations }: Task): Task | undefined {
    if (!followsCompose(ServiceAnnotations?.Labels)) return undefined;
    return [...this.#view.tasksOfService(ServiceID)].find((other) =>
      other.Kept && isTerminal(other.Status.State) &&
      (other.Slot ?? other.NodeID) === (Slot ?? NodeID)
    );
  }

  #gatewaysOf(networkId: string): Gateways | undefined {
    if (!this.#pools.has(networkId)) return undefined;
    return this.#gateways.get(networkId) ?? this.#view.get("network", networkId)?.Gateways ?? {};
  }

  #vipNetworks(service: Service): string[] {
    if (service.Spec.EndpointSpec?.Mode === "dnsrr") return [];
    // A fixed address is as stable as a virtual one, and only overlay networks have balancers.
    const targets = (service.Spec.TaskTemplate?.Networks ?? []).filter((use) =>
      !optionsOf(use).ipv4_address &&
      !isLan(this.#view.get("network", use.Target ?? "")?.Spec ?? {})
    ).map(({ Target }) => Target ?? "");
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
    const address = again ?? pool?.take(owner, this.#formerOn(networkId));
    if (pool && address !== undefined) this.#taken.push(() => pool.release(address, owner));
    return address;
  }

  #formerOn(networkId: string): string[] {
    return this.#view.get("network", networkId)?.Former?.map(({ Addr }) => Addr) ?? [];
  }

  /** The address that a service of this name has had, unless something else can still use it. */
  #takeFormer(networkId: string, owner: string, name: string | undefined): string | undefined {
    const pool = this.#pools.get(networkId);
    const address = formerAddressOf(this.#view.get("network", networkId), name);
    const owners = address === undefined ? undefined : pool?.ownersOf(address);
    if (!pool || !address || !owners) return undefined;
    const tasks = owners.length > 0 ? [...tasksOnNetwork(this.#view, networkId)] : [];
    const leftovers = tasks.filter((task) => isLeftOver(this.#view, task)).map(taskOwner);
    if (!owners.every((other) => leftovers.includes(other))) return undefined;
    pool.claimAside(address, owner);
    this.#taken.push(() => pool.release(address, owner));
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
  #noAddressMessage(networkId: string, requester: string): string {
    const network = this.#view.get("network", networkId);
    const subnet = network?.IPAMOptions?.Config?.[0]?.Subnet ?? "";
    const capacity = this.#pools.get(networkId)?.capacity ?? 0;
    return `network ${
      network?.Spec.Name ?? networkId
    } has no free address for ${requester}: all ${capacity} of ${subnet} are in use or reserved for nodes (each node needs one); ${
      renumberCommand(network?.Spec.Name)
    } enlarges it`;
  }

  #withLength(networkId: string, address: string): string {
    return `${address}/${this.#pools.get(networkId)?.length ?? 32}`;
  }
}

/** Whether the task belongs to a removed service, and has ended or is on a dead node. */
function isLeftOver(view: View, { ServiceID, NodeID = "", Status }: Task): boolean {
  if (ServiceID === undefined || view.get("service", ServiceID)) return false;
  return isTerminal(Status.State) || view.get("node", NodeID)?.Status.State === "down";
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
    // `unseen` means that the task has ended and the orchestrator has not reacted yet. A job's task
    // that completed successfully does not count, because it is never replaced.
    const unseen = compareStates(DesiredState, "running") <= 0 ||
      (DesiredState === "complete" && Status.State !== "complete");
    return unseen || replaced.has(ID);
  };
}
