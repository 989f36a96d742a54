/** The leader's work on leases. */
import { FleetError, messageOf, withCause } from "@/src/base/errors.ts";
import { newId } from "@/src/base/ids.ts";
import type { Random } from "@/src/base/random.ts";
import { formerHolders, readyNodes } from "@/src/core/data/failover/witnesses.ts";
import { hasTerms, type LeaseChange, leaseChanges } from "@/src/core/data/failover/lease_terms.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { LeaseState, LeaseTerms, NodeLease, Witness } from "@/src/model/data/lease.ts";
import { LEASE_CALLS } from "@/src/model/calls/lease_calls.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { noteFailure, type VolumeWork } from "../../jobs/volume_work.leader.ts";

/** Maximum number of nodes that are asked concurrently. */
const MAX_ASKED = 16;
/** Pause before a node gets the same terms again that it has refused. */
const RETRY_MS = 30_000;
/** A node that has failed to become a witness is passed over for this long. */
const UNFIT_MS = 60_000;
const SECRET_BYTES = 32;

/**
 * Gives, changes and withdraws leases. New terms are recorded as unconfirmed before any node hears
 * of them, so the leader never relies on terms that the node may not have.
 */
export class Leases {
  readonly #work: VolumeWork;
  readonly #random: Random;
  /** The ready nodes whose confirmed lease this leader has compared with the node's own. */
  readonly #verified = new Set<string>();
  /** By node id, the monotonic time at which refused terms are sent again. */
  readonly #retryAt = new Map<string, number>();
  /** By node id, the monotonic time until which the node is not chosen as a witness. */
  readonly #unfitUntil = new Map<string, number>();

  constructor(work: VolumeWork, random: Random) {
    this.#work = work;
    this.#random = random;
  }

  /**
   * Makes all due changes. Rounds must not overlap, or the release of a witness could undo
   * its new appointment.
   */
  async round(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#work.options;
    this.#forgetOutdated();
    const isUnverified = (node: Node) =>
      node.Lease?.Confirmed === true && !this.#verified.has(node.ID);
    await this.#forEach(readyNodes(store, isUnverified), (node) => this.#verify(node, signal));
    await this.#forEach(
      leaseChanges(store, clock.now(), new Set(this.#unfitUntil.keys())),
      (change) => this.#change(change, signal),
    );
    await this.#forEach(
      readyNodes(store, (node) => node.WitnessOf !== undefined),
      (node) => this.#release(node, signal),
    );
  }

  /** Drops the times that have passed. A node that is not ready must be verified again later. */
  #forgetOutdated(): void {
    const { store, clock } = this.#work.options;
    for (const times of [this.#retryAt, this.#unfitUntil]) {
      for (const [id, atMs] of times) if (atMs <= clock.monotonic()) times.delete(id);
    }
    for (const id of this.#verified) {
      if (store.get("node", id)?.Status.State !== "ready") this.#verified.delete(id);
    }
  }

  /** Acts on all items, with at most {@link MAX_ASKED} workers. A failure is only logged. */
  async #forEach<T>(items: readonly T[], act: (item: T) => Promise<void>): Promise<void> {
    // The workers share one iterator, so each item goes to exactly one of them.
    const queue = items.values();
    const { options } = this.#work;
    const runWorker = async () => {
      for (const item of queue) {
        await act(item).catch((error) => noteFailure(options, "a lease was not changed", error));
      }
    };
    await Promise.all(Array.from({ length: Math.min(items.length, MAX_ASKED) }, runWorker));
  }

  /**
   * Marks the lease as unconfirmed if the node has other terms than the store, as it can after a
   * restore of either.
   */
  async #verify({ ID: nodeId, Lease }: Node, signal: AbortSignal): Promise<void> {
    const { ID, Data, Witnesses } = Lease!;
    const state = await this.#stateOf(nodeId, signal);
    // Storing the lease without `Confirmed` makes the next change send its terms again.
    if (state.id === ID) this.#verified.add(nodeId);
    else await this.#record(nodeId, { ID, Data, Witnesses });
  }

  /** Records new terms, appoints their witnesses, sends them to the node, and confirms them. */
  async #change({ nodeId, terms }: LeaseChange, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#work.options;
    const old = store.get("node", nodeId)?.Lease;
    // The store has these very terms from an attempt that has failed. They keep their id.
    const isRepeated = old !== undefined && !old.Confirmed && hasTerms(old, terms);
    if (isRepeated && this.#retryAt.has(nodeId)) return;
    // The old record stays if the node does not answer, because the node may have just been lost.
    const state = await this.#stateOf(nodeId, signal);
    const lease = { ID: isRepeated ? old.ID : newId(this.#random), ...terms };
    if (!isRepeated) await this.#record(nodeId, lease);
    try {
      const witnesses = await this.#appointWitnesses(nodeId, lease, state, signal);
      const nodeTerms: LeaseTerms = { id: lease.ID, data: lease.Data, witnesses };
      // The token `turn` ensures that a delayed request of an earlier leader changes nothing.
      const query = { turn: state.turn, terms: nodeTerms };
      await callNode(this.#work.options, nodeId, LEASE_CALLS["lease-hold"], query, { signal });
    } catch (error) {
      signal.throwIfAborted();
      this.#retryAt.set(nodeId, clock.monotonic() + RETRY_MS);
      const Problem = messageOf(error);
      const isProblemStored = isRepeated && old.Problem === Problem;
      if (!isProblemStored) await this.#record(nodeId, { ...lease, Problem });
      return;
    }
    // Terms without data withdraw the lease, so its record goes once the node has accepted them.
    await this.#record(nodeId, lease.Data.length > 0 ? { ...lease, Confirmed: true } : undefined);
    this.#verified.add(nodeId);
  }

  /**
   * Tells each witness of its duty, and returns how the holder can reach them. A witness keeps its
   * secret, so that the holder's old terms work until it has the new terms.
   */
  async #appointWitnesses(
    holder: string,
    lease: NodeLease,
    state: LeaseState,
    signal: AbortSignal,
  ): Promise<Witness[]> {
    const { store, clock } = this.#work.options;
    const witnesses: Witness[] = [];
    for (const { NodeID: nodeId, Addr: address } of lease.Witnesses) {
      const secret = state.witnesses.find((old) => old.nodeId === nodeId)?.secret ??
        this.#random.bytes(SECRET_BYTES).toHex();
      try {
        const port = await callNode(this.#work.options, nodeId, LEASE_CALLS.witness, {
          holder,
          secret,
        }, { signal });
        witnesses.push({ nodeId, address, secret, port });
      } catch (error) {
        this.#unfitUntil.set(nodeId, clock.monotonic() + UNFIT_MS);
        const name = nameOfNode(store, nodeId);
        throw new FleetError("unavailable", withCause(`${name} is no witness`, error));
      }
    }
    return witnesses;
  }

  /** Ends the witness's duty for the nodes whose leases no longer name it. */
  async #release(witness: Node, signal: AbortSignal): Promise<void> {
    const { store, perform } = this.#work.options;
    const holderIds = formerHolders(store, witness);
    if (holderIds.length === 0) return;
    const query = { holders: holderIds.join(",") };
    const call = LEASE_CALLS["witness-release"];
    await callNode(this.#work.options, witness.ID, call, query, { signal });
    await perform("volume.witness-released", { nodeId: witness.ID, holderIds });
  }

  async #stateOf(nodeId: string, signal: AbortSignal): Promise<LeaseState> {
    return await callNode(this.#work.options, nodeId, LEASE_CALLS.lease, {}, { signal });
  }

  /** Stores the node's lease. `undefined` removes it. */
  async #record(nodeId: string, lease: NodeLease | undefined): Promise<void> {
    await this.#work.options.perform("volume.lease", { nodeId, ...(lease ? { lease } : {}) });
  }
}
