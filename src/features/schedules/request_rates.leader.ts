import { callNode } from "@/src/model/calls/call_node.ts";
import { clusterOf } from "@/src/model/view.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { PROXY_CALLS } from "@/src/features/domains/model/proxy_calls.ts";

/**
 * Maximum number of proxies whose counters are fetched. Any further proxies are left out of the
 * rates.
 */
const MAX_ASKED = 100;

export type RequestRatesOptions = Pick<Leader, "store" | "clock" | "ask">;

interface Counted {
  readonly atMs: number;
  /** Requests since the proxy's last reload, by service. */
  readonly totals: ReadonlyMap<string, number>;
}

/** Uses the counters of all proxies to measure the rate of HTTP requests to each service. */
export class RequestRates {
  readonly #options: RequestRatesOptions;
  #before = new Map<string, Counted>();

  constructor(options: RequestRatesOptions) {
    this.#options = options;
  }

  /**
   * Returns requests per second by service, averaged over the time since each proxy's previous
   * response. The result is empty on the first call. It is also empty if any proxy does not
   * respond, because that proxy's share of the requests is unknown.
   */
  async look(signal: AbortSignal): Promise<ReadonlyMap<string, number>> {
    const { store } = this.#options;
    const proxy = clusterOf(store)?.Web?.ServiceID ?? "";
    const nodes = [...store.tasksOfService(proxy)].filter(({ Status, NodeID = "" }) =>
      Status.State === "running" && store.get("node", NodeID)?.Status.State !== "down"
    ).flatMap(({ NodeID }) => NodeID ?? []).sort().slice(0, MAX_ASKED);
    const found = await Promise.allSettled(nodes.map((id) => this.#ask(id, signal)));
    signal.throwIfAborted();
    const rates = new Map<string, number>();
    const now = new Map<string, Counted>();
    for (const [i, answer] of found.entries()) {
      const id = nodes[i]!;
      const last = this.#before.get(id);
      if (answer.status === "rejected") {
        if (last) now.set(id, last);
        continue;
      }
      const counted = answer.value;
      now.set(id, counted);
      if (!last || counted.atMs <= last.atMs) continue;
      const seconds = (counted.atMs - last.atMs) / 1_000;
      for (const [service, total] of counted.totals) {
        const earlier = last.totals.get(service) ?? 0;
        // The counters reset to zero whenever the proxy is reloaded.
        const more = total < earlier ? total : total - earlier;
        rates.set(service, (rates.get(service) ?? 0) + more / seconds);
      }
    }
    this.#before = now;
    return found.some(({ status }) => status === "rejected") ? new Map() : rates;
  }

  async #ask(nodeId: string, signal: AbortSignal): Promise<Counted> {
    const found = await callNode(this.#options, nodeId, PROXY_CALLS["proxy-requests"], {}, {
      signal,
    });
    const totals = Object.entries(found).filter(([, count]) => count >= 0);
    return { atMs: this.#options.clock.monotonic(), totals: new Map(totals) };
  }
}
