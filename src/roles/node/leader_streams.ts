import type { BulkStream, BulkTarget } from "../bulk_streams.ts";
import { findLeader } from "./leader_dial.ts";
import { managerAddresses, type Running } from "./running.ts";
import type { RouteName } from "../../core/pki/route_roles.ts";

/**
 * The flow-control window: how many bytes the leader may send before this node has read them. The
 * leader reads files in 1 MiB pieces. The window holds several pieces, so the leader can go on
 * sending while this node writes one to its disk.
 */
const WINDOW_BYTES = 4 * 1024 * 1024;

/**
 * Opens streams to the leader. Workers remember the leader's address, and look for the leader again
 * after a failure.
 */
export class LeaderStreams {
  readonly #running: () => Running;
  #known: BulkTarget | undefined;

  constructor(running: () => Running) {
    this.#running = running;
  }

  /** @throws FleetError unavailable, timeout, unauthorized */
  async open(route: RouteName, call: object, signal: AbortSignal): Promise<BulkStream> {
    const running = this.#running();
    const target = running.manager?.leader() ?? (this.#known ??= await this.#find(running, signal));
    try {
      const { stream, release } = await running.bulk.open(target, route, call, signal, {
        windowBytes: WINDOW_BYTES,
      });
      stream.signal.addEventListener("abort", () => this.#known = undefined, { once: true });
      return { stream, release };
    } catch (error) {
      this.#known = undefined;
      throw error;
    }
  }

  async #find(running: Running, signal: AbortSignal): Promise<BulkTarget> {
    return await findLeader(running.dialer, managerAddresses(running), { signal }, (leader) => {
      const { peer, address: addr } = leader;
      leader.close();
      return { addr, nodeId: peer.role === "anonymous" ? "" : peer.nodeId };
    });
  }
}
