import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import type { RealServer } from "../../core/network/balancing/balancer.ts";
import { type Flow, staleFlows } from "../../core/network/balancing/stale_flows.ts";
import type { DesiredState } from "../../core/network/desired.ts";
import type { DesiredNetwork } from "../../core/network/desired_network.ts";

export interface FlowsHost {
  /** The conntrack entries of UDP flows and of unanswered TCP connections. */
  flows(signal: AbortSignal): Promise<readonly Flow[]>;
  /** Deletes the conntrack entries of these flows. */
  forget(flows: readonly Flow[], signal: AbortSignal): Promise<void>;
}

interface Options {
  readonly host: FlowsHost;
  readonly logger: Logger;
}

/**
 * After a change, this many audits (periodic checks of the kernel's state) look for stale conntrack
 * entries again, because packets in flight can create them.
 */
const LOOKS_AFTER = 12;

/**
 * Deletes the conntrack entries that keep clients from the present tasks (`stale_flows.ts`). It
 * works in the background, because the kernel walks its whole table, and starts wait for a pass.
 */
export class FlowSweeper {
  readonly #options: Options;
  /** The state that the kernel's rules have. */
  #desired: DesiredState | undefined;
  /** Defined while a sweep is due: the networks of the states before, by id. */
  #former: Map<string, DesiredNetwork> | undefined;
  #sweeping: Promise<void> | undefined;
  #looksLeft = 0;

  constructor(options: Options) {
    this.#options = options;
  }

  /**
   * Takes the state of the kernel's rules, and starts a sweep if that state needs one.
   * @param isRewritten whether the kernel may have lacked rules since the last call
   */
  follow(
    desired: DesiredState,
    { audit, isRewritten }: { readonly audit: boolean; readonly isRewritten: boolean },
    signal: AbortSignal,
  ): void {
    const before = this.#desired;
    this.#desired = desired;
    const had = before ? routesOf(before) : new Set<string>();
    const has = routesOf(desired);
    const added = [...has.difference(had)];
    // Other new routes can wait for an audit: the kernel keeps no entry for a refused client.
    const isUrgent = isRewritten || !had.isSubsetOf(has) ||
      added.some((route) => route.startsWith("udp"));
    if (isUrgent || added.length > 0) this.#looksLeft = LOOKS_AFTER;
    if (!isUrgent && !(audit && this.#looksLeft-- > 0)) return;
    if (desired.networks.length === 0 && !before?.networks.length) return;
    this.#former ??= new Map();
    for (const network of before?.networks ?? []) this.#former.set(network.id, network);
    this.#sweeping ??= this.#sweepWhileDue(signal);
  }

  /** Resolves when no sweep runs or is due. */
  async settled(): Promise<void> {
    await this.#sweeping;
  }

  /** All changes during one sweep share the next one. */
  async #sweepWhileDue(signal: AbortSignal): Promise<void> {
    while (this.#former) {
      const former = [...this.#former.values()];
      this.#former = undefined;
      await this.#sweep(former, signal).catch((error: unknown) =>
        this.#options.logger.log("debug", "stale conntrack entries were not deleted", {
          error: messageOf(error),
        })
      );
    }
    this.#sweeping = undefined;
  }

  async #sweep(former: readonly DesiredNetwork[], signal: AbortSignal): Promise<void> {
    const { host } = this.#options;
    const flows = await host.flows(signal);
    // The rules may have changed during the listing, and a flow to a new task must stay.
    const stale = staleFlows(this.#desired!, flows, former);
    if (stale.length > 0) await host.forget(stale, signal);
  }
}

/** One text for each way from a virtual address or a published port to a task. */
function routesOf({ balancers, published, avoided, engineTasks = [] }: DesiredState): Set<string> {
  const routes = (from: string, reals: readonly RealServer[]): string[] =>
    reals.filter(({ address }) => !avoided?.has(address))
      .map(({ address, weight }) => `${from} ${address} ${weight}`);
  return new Set([
    ...balancers.flatMap(({ address, reals }) => routes(address, reals)),
    ...engineTasks.flatMap(({ ports, standIn, address, isClosed }) =>
      isClosed ? [] : ports.map(({ protocol }) => `${protocol} ${standIn} ${address}`)
    ),
    ...published.flatMap(({ protocol, published, target, count, except, addresses, reals }) =>
      routes(`${protocol} ${published} ${target} ${count} ${except} ${addresses}`, reals)
    ),
  ]);
}
