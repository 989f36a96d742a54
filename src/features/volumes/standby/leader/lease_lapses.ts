/**
 * Proves that a node which is down has stopped writing, before a copy replaces its data. Witnesses
 * can renew its lease without the leader, so the leader asks them too.
 */
import { sleep } from "@/src/base/clock.ts";
import { copiedSets } from "@/src/core/data/failover/copied_sets.ts";
import { unrenewedMs } from "@/src/core/data/failover/lease.ts";
import { addressOf } from "@/src/core/data/failover/witnesses.ts";
import { hasSignedOff, leasedMs } from "@/src/core/data/failover/stopped_writers.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { Lapse, NodeLease } from "@/src/model/data/lease.ts";
import { LEASE_CALLS } from "@/src/model/calls/lease_calls.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { View } from "@/src/model/view.ts";
import type { MachineAnswers } from "@/src/roles/manager/lost_agents.ts";
import type { VolumeWork } from "../../jobs/volume_work.leader.ts";
import { tunnelAddressOf } from "@/src/model/networks/tunnel_plan.ts";
import { probeAt, probeOf } from "@/src/model/networks/machine_probe.ts";

/** A probe of a silent machine takes this long. The last one runs in the last moments of the lease. */
const PROBE_MS = 1_200;

/** Finds out for how long the leases of the nodes that are down have not been renewed. */
export class Lapses {
  readonly #work: VolumeWork;
  readonly #machineAnswers: MachineAnswers | undefined;
  /**
   * Since when this leader has had no sign of each node with a lease, in monotonic time, by
   * {@link keyOf}. No stored time would do, because an earlier leader may have renewed the lease
   * since. Each measurement drops old entries.
   */
  #silentSince = new Map<string, number>();

  constructor(work: VolumeWork, machineAnswers: MachineAnswers | undefined) {
    this.#work = work;
    this.#machineAnswers = machineAnswers;
  }

  /** Call this at each heartbeat. The leader renews a lease only by its answer to one. */
  noteSign(nodeId: string): void {
    const { store, clock } = this.#work.options;
    const node = store.get("node", nodeId);
    if (node?.Lease) this.#silentSince.set(keyOf(node), clock.monotonic());
  }

  /** The time until a measurement can next find a lease over; `Infinity` if none can. */
  untilNextLapseMs(): number {
    const { store, clock } = this.#work.options;
    const times = [...shortestLeases(store)].flatMap(([nodeId, leaseMs]) => {
      const node = store.get("node", nodeId)!;
      const sinceMs = this.#silentSince.get(keyOf(node));
      if (node.Status.State !== "down" || sinceMs === undefined) return [];
      return sinceMs + leaseMs - clock.monotonic();
    });
    return Math.max(0, Math.min(...times.filter((ms) => ms > 0)) - PROBE_MS);
  }

  /** Returns the lapses by node id. Calls must not overlap. */
  async measure(signal: AbortSignal): Promise<Map<string, Lapse>> {
    const { store, clock } = this.#work.options;
    const leaseMsByNode = shortestLeases(store);
    const holders = [...leaseMsByNode.keys()].map((id) => store.get("node", id)!);
    // The count of a lease that this leader has not seen before starts now.
    this.#silentSince = new Map(
      holders.map(keyOf).map((key) => [key, this.#silentSince.get(key) ?? clock.monotonic()]),
    );
    const lapses = new Map<string, Lapse>();
    await Promise.all(holders.map(async (node) => {
      if (node.Status.State !== "down") return await this.#recordDoubt(node, undefined);
      const lapse = await this.#lapseOf(node, leaseMsByNode.get(node.ID)!, signal);
      if (lapse) lapses.set(node.ID, lapse);
    }));
    return lapses;
  }

  /** Either address counts, because the tunnel can fail on a machine that still writes. */
  async #machineResponds(node: Node, signal: AbortSignal): Promise<boolean> {
    const inTunnel = tunnelAddressOf(node);
    const probes = [probeOf(node, addressOf(node)), ...inTunnel ? [probeAt(inTunnel)] : []];
    const answers = await Promise.all(probes.map((probe) => this.#machineAnswers?.(probe, signal)));
    return answers.includes(true);
  }

  #silentMs(node: Node): number {
    const nowMs = this.#work.options.clock.monotonic();
    return nowMs - (this.#silentSince.get(keyOf(node)) ?? nowMs);
  }

  /** Undefined while the machine responds, or has been silent for less time than its lease lasts. */
  async #lapseOf(node: Node, leaseMs: number, signal: AbortSignal): Promise<Lapse | undefined> {
    const { clock } = this.#work.options;
    // A node that has "signed off" has said that it runs no tasks, so its machine may respond.
    if (!hasSignedOff(node) && await this.#machineResponds(node, signal)) {
      this.#silentSince.set(keyOf(node), clock.monotonic());
      await this.#recordDoubt(node, "agent");
      return undefined;
    }
    const leftMs = () => leaseMs - this.#silentMs(node);
    // A timer can fire a moment early.
    while (leftMs() > 0 && leftMs() <= PROBE_MS) await sleep(clock, Math.ceil(leftMs()), signal);
    const beganMs = clock.monotonic();
    const silentMs = this.#silentMs(node);
    if (silentMs < leaseMs) {
      await this.#recordDoubt(node, undefined);
      return undefined;
    }
    const { ID: leaseId, Witnesses } = node.Lease!;
    // For each witness, the time for which it has supported no renewal.
    const quietMs = await Promise.all(Witnesses.map(async ({ NodeID }) => {
      // Subtract the duration of the call, so that all times count back from `beganMs`.
      const ms = await this.#quietMs(NodeID, node.ID, signal).catch(() => 0);
      return Math.max(0, ms - (clock.monotonic() - beganMs));
    }));
    // The time for which neither the leader nor enough witnesses can have renewed the lease.
    const ms = unrenewedMs(silentMs, quietMs);
    // A witness may have renewed the lease until the node went down, which is no reason for doubt.
    const isOverdue = clock.now() - timeMs(node.DownSince) >= leaseMs;
    await this.#recordDoubt(node, ms < leaseMs && isOverdue ? "witnesses" : undefined);
    return { leaseId, downSince: node.DownSince ?? "", unrenewedMs: ms };
  }

  /** For how long the witness has not supported a renewal of the holder's lease; 0 if unknown. */
  async #quietMs(witnessId: string, holder: string, signal: AbortSignal): Promise<number> {
    if (this.#work.options.store.get("node", witnessId)?.Status.State !== "ready") return 0;
    return await callNode(this.#work.options, witnessId, LEASE_CALLS["witness-quiet"], { holder }, {
      signal,
    });
  }

  /**
   * Stores why there is no failover. `agent`: the machine responds, so only its agent may be down.
   * `witnesses`: too few of them rule out a renewal. `undefined` removes the stored reason.
   */
  async #recordDoubt({ ID: nodeId, Lease }: Node, doubt: NodeLease["Doubt"]): Promise<void> {
    if (Lease!.Doubt === doubt) return;
    await this.#work.options.perform("volume.doubt", { nodeId, ...(doubt ? { doubt } : {}) });
  }
}

/** For each node with leased data, the shortest time after which some of the data can fail over. */
function shortestLeases(view: View): Map<string, number> {
  const shortestMs = new Map<string, number>();
  for (const set of copiedSets(view)) {
    const ms = leasedMs(view, set);
    if (ms !== undefined) shortestMs.set(set.from, Math.min(ms, shortestMs.get(set.from) ?? ms));
  }
  return shortestMs;
}

/** A new lease starts the count again, and so does its confirmation, which follows a renewal. */
const keyOf = ({ ID, Lease }: Node) => `${ID} ${Lease?.ID} ${Lease?.Confirmed}`;
