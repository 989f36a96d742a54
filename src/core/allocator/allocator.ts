import { isOverlay, type Network, subnetOf, withoutLength } from "../../model/networks/network.ts";
import type { Node } from "../../model/nodes/node.ts";
import { networksOfService } from "../../model/relations.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { Applied, Change, View } from "../../model/view.ts";
import { AddressPool, WARN_AT } from "./address_pool.ts";
import { AllocationPass } from "./allocation_pass.ts";
import {
  allClaims,
  type Claim,
  type Holders,
  NETWORKS,
  SERVICES,
  sortedById,
  TASKS,
} from "./claims.ts";
import { DueNetworks } from "./due_networks.ts";
import { isChoosable } from "./room.ts";
import { isLan } from "../../model/networks/node_networks.ts";

/** Address usage of one network. */
export interface Usage {
  readonly network: Network;
  /** Number of addresses held by services, tasks, containers and nodes. */
  readonly used: number;
  /** Number of addresses held by nodes. */
  readonly nodes: number;
  readonly capacity: number;
}

export function isNearlyFull({ used, capacity }: Usage): boolean {
  return used >= WARN_AT * capacity;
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
  #choosable = new Set<string>();
  #due = new DueNetworks();
  /** Set when a network has got another subnet, until the pools are rebuilt. */
  #isOutdated = false;

  /** Rebuilds the address pools from the stored objects, and makes every network due. */
  resync(view: View): void {
    const before = this.#pools;
    this.#isOutdated = false;
    this.#pools = new Map();
    for (const network of sortedById(view.all("network"))) this.#addNetwork(network);
    for (const claim of allClaims(view)) this.#claim(claim);
    for (const [id, address] of newestAddresses(view)) this.#pools.get(id)?.continueBehind(address);
    for (const [id, pool] of this.#pools) {
      const earlier = before.get(id);
      if (earlier) pool.continueFrom(earlier);
    }
    this.#choosable = new Set([...view.all("node")].filter(isChoosable).map(({ ID }) => ID));
    // A service can still have a virtual address on a network that is gone.
    const ofServices = [...view.all("service")].flatMap(networksOfService);
    this.#due = new DueNetworks([...this.#pools.keys(), ...ofServices]);
  }

  /** Applies one stored change. Returns whether there may be something to allocate. */
  apply(change: Applied): boolean {
    const matters = this.#record(change);
    if (matters) this.#due.add(change);
    return matters;
  }

  /**
   * Whether {@link apply} of the opposite change restores the allocator's memory. A removed
   * network's pool is gone.
   */
  static canTakeBack({ op, table }: Applied): boolean {
    return !(table === "network" && op === "remove");
  }

  #record(change: Applied): boolean {
    switch (change.table) {
      case "network":
        if (change.op === "remove") this.#pools.delete(change.object.ID);
        else if (!change.previous) this.#addNetwork(change.object);
        else if (subnetOf(change.object) !== subnetOf(change.previous)) this.#isOutdated = true;
        return this.#follow(NETWORKS, change);
      case "service":
        return this.#follow(SERVICES, change);
      case "task":
        return this.#follow(TASKS, change);
      case "node":
        if (change.op !== "remove" && isChoosable(change.object)) {
          this.#choosable.add(change.object.ID);
        } else this.#choosable.delete(change.object.ID);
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
    if (this.#isOutdated) return [];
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
    return this.usages(view).filter(isNearlyFull);
  }

  /** The usage of the networks that may have changed since the last call of {@link allocate}. */
  changedUsages(view: View): Usage[] {
    if (this.#isOutdated) this.resync(view);
    return this.usages(view, this.#due.list(view));
  }

  usages(view: View, ids: readonly string[] = [...this.#pools.keys()].sort()): Usage[] {
    return ids.flatMap((id) => {
      const [network, pool] = [view.get("network", id), this.#pools.get(id)];
      // A LAN often gives a network exactly the addresses that its tasks need.
      if (!network || !pool || isLan(network.Spec)) return [];
      const nodes = Object.keys(network.Gateways ?? {}).length;
      return [{ network, used: pool.used, nodes, capacity: pool.capacity }];
    });
  }

  /** Returns the changes that assign missing addresses and release unneeded ones. */
  allocate(view: View, nowMs: number): Change[] {
    if (this.#isOutdated) this.resync(view);
    const memory = { pools: this.#pools, choosable: this.#choosable, due: this.#due.list(view) };
    const pass = new AllocationPass(view, memory, nowMs);
    // Allocate for nodes first: a task cannot start, even with an address, until its node has an
    // address on the same network.
    const changes = [...pass.gateways(), ...pass.services(), ...pass.tasks()];
    // Undo this pass's assignments in the pools. An address is marked as used only once its change
    // has been stored.
    pass.undo();
    this.#due = new DueNetworks(pass.unsettled);
    return changes;
  }

  #addNetwork(network: Network): void {
    const config = network.IPAMOptions?.Config?.[0];
    if ((isOverlay(network) || isLan(network.Spec)) && config?.Subnet) {
      this.#pools.set(network.ID, new AddressPool(config));
    }
  }

  #claim({ networkId, address, owner, kind }: Claim): void {
    const pool = this.#pools.get(networkId);
    if (kind === "fixed") pool?.claimFixed(address, owner);
    else if (kind === "block") pool?.claimAside(address, owner);
    else pool?.claim(address, owner);
  }

  #release({ networkId, address, owner }: Claim): void {
    this.#pools.get(networkId)?.release(address, owner);
  }
}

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

/** Whether a node has changed in a way that affects where tasks can be scheduled. */
function isOtherNode(node: Node, before: Node | undefined): boolean {
  return !before || (node.Status.State === "down") !== (before.Status.State === "down") ||
    node.Spec.Availability !== before.Spec.Availability;
}
