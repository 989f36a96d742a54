import { Rest, sleep } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { beginTunnel } from "@/src/core/control/tunnel.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import { clusterOf } from "@/src/model/view.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { afterGrace, canEncrypt, GRACE_MS, nodesInGrace, withoutKeptPaths } from "./grace.core.ts";
import { liveNodes, mayCarry, needsTunnel, type TunnelEnds } from "./need.core.ts";

/** The shortest time between two passes. */
const PASS_MS = 500;
/** A trial that has failed for this many passes asks the nodes less often. */
const QUICK_PASSES = 120;
const SLOW_PASS_MS = 5_000;
const NODES_AT_ONCE = 8;
/** The other nodes must have an upgraded node's certificate before its proxy uses it. */
const SETTLE_MS = 3_000;

type Options = Pick<Leader, "store" | "writer" | "clock" | "logger" | "ask">;

/** Turns WireGuard on when the cluster needs it, and ends the grace of upgraded nodes. */
export class EncryptionWatch {
  readonly #options: Options;
  /** Since when this leader has seen each node in grace, in monotonic time. */
  #graceSinceMs = new Map<string, number>();

  constructor(options: Options) {
    this.#options = options;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#options;
    const rest = new Rest();
    let isChanged = false;
    const unsubscribe = store.onApply(() => {
      isChanged = true;
      rest.wake();
    }, ["cluster", "node", "service", "network"]);
    try {
      for (let busyPasses = 0; !signal.aborted;) {
        isChanged = false;
        const isBusy = await this.#pass(signal);
        busyPasses = isBusy ? busyPasses + 1 : 0;
        if (!isBusy && !isChanged) await rest.take(clock, Infinity, signal);
        await sleep(clock, busyPasses > QUICK_PASSES ? SLOW_PASS_MS : PASS_MS, signal);
      }
    } finally {
      unsubscribe();
    }
  }

  /** Returns whether something is under way that no change of the store will announce. */
  async #pass(signal: AbortSignal): Promise<boolean> {
    let isBusy = true;
    try {
      await this.#endGraces(signal);
      isBusy = await this.#advanceTunnel(signal) || this.#graceSinceMs.size > 0;
    } catch (error) {
      signal.throwIfAborted();
      // The list of problems names a subnet or port that is in the tunnel's way.
      this.#options.logger.log("debug", "encryption is not set up", { error: messageOf(error) });
    }
    return isBusy;
  }

  /** Returns whether a trial is running. */
  async #advanceTunnel(signal: AbortSignal): Promise<boolean> {
    const { store, writer } = this.#options;
    const { Tunnel, TunnelOff } = clusterOf(store) ?? {};
    if (Tunnel?.Carries) return false;
    if (!needsTunnel(store)) {
      if (TunnelOff) await this.#forgetOff(signal);
      return false;
    }
    if (TunnelOff) return false;
    if (!Tunnel) await writer.write((tx) => beginTunnel({ tx }), signal);
    else if (mayCarry(store, await this.#ends(signal))) await this.#carry(signal);
    return true;
  }

  /** A person's "off" does not answer a need that comes later. */
  #forgetOff(signal: AbortSignal): Promise<void> {
    return this.#options.writer.write((tx) => {
      const { TunnelOff, ...cluster } = clusterOf(tx)!;
      if (TunnelOff && !needsTunnel(tx)) tx.update("cluster", cluster);
    }, signal);
  }

  async #carry(signal: AbortSignal): Promise<void> {
    const { writer, logger } = this.#options;
    await writer.write((tx) => {
      const cluster = clusterOf(tx);
      if (!cluster?.Tunnel) return;
      tx.update("cluster", { ...cluster, Tunnel: { ...cluster.Tunnel, Carries: true } });
    }, signal);
    logger.log("info", "WireGuard now encrypts the traffic between the nodes");
  }

  /** A node that does not answer counts as one without a path. */
  async #ends(signal: AbortSignal): Promise<TunnelEnds> {
    const nodes = liveNodes(this.#options.store);
    const ends = await runPool(nodes, { limit: NODES_AT_ONCE }, async ({ ID }) => {
      const end = await callNode(this.#options, ID, MACHINE_CALLS.wireguard, {}, { signal })
        .catch(() => ({}));
      return [ID, end] as const;
    });
    return new Map(ends);
  }

  async #endGraces(signal: AbortSignal): Promise<void> {
    const { store, writer, clock } = this.#options;
    const nowMs = clock.monotonic();
    const nodes = nodesInGrace(store);
    this.#graceSinceMs = new Map(nodes.map(({ ID }) => [ID, this.#graceSinceMs.get(ID) ?? nowMs]));
    for (const node of nodes) {
      const ageMs = nowMs - this.#graceSinceMs.get(node.ID)!;
      if (ageMs < SETTLE_MS || (ageMs < GRACE_MS && !canEncrypt(store, node))) continue;
      await writer.write((tx) => {
        const stored = tx.get("node", node.ID);
        if (stored) tx.update("node", afterGrace(tx, stored));
      }, signal);
    }
    if (withoutKeptPaths(store).length === 0) return;
    await writer.write((tx) => {
      for (const node of withoutKeptPaths(tx)) tx.update("node", node);
    }, signal);
  }
}
