import type { Clock } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import type { DesiredNetwork } from "../../core/network/desired_network.ts";

/** The operations on the host machine; `src/adapters/network` implements them. */
export interface DirectPathsHost {
  /**
   * Updates the shortcut for the tasks on these networks. The shortcut is a set of rules that let
   * packets bypass the bridge (`nftables/direct.ts`).
   */
  apply(networks: readonly DesiredNetwork[], signal: AbortSignal): Promise<void>;
  /**
   * Takes these containers out of the shortcut until the next `apply`, so that their traffic uses
   * the bridge.
   */
  unplug(containers: ReadonlySet<string>, signal: AbortSignal): Promise<void>;
  /**
   * Calls `unplugged` with each container that has lost a veth pair, and with undefined when events
   * may have been missed. Runs until the signal aborts.
   */
  watch(unplugged: (container: string | undefined) => void, signal: AbortSignal): Promise<void>;
}

export interface DirectPathsOptions {
  readonly host: DirectPathsHost;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Minimum interval between updates, because each update sends requests to the engine. Changes in
 * the meantime are batched into the next update.
 */
const REST_MS = 1_000;
/**
 * A container that loses a veth pair is queued for removal from the shortcut. This is the maximum
 * length of that queue. When the queue is full, a full update that checks every container is
 * scheduled instead.
 */
const MAX_UNPLUGGED = 1_000;

/**
 * Maintains the shortcut: nftables rules that let packets between containers on different nodes
 * bypass the bridge (`nftables/direct.ts`). Traffic also works without the shortcut, just more
 * slowly, so updates run in the background. An update is urgent only when a container loses its
 * veth pair. Until the rules are updated, they send packets to the removed pair, even if the
 * container has a new pair.
 */
export class DirectPaths {
  readonly #options: DirectPathsOptions;
  #wanted: readonly DesiredNetwork[] | undefined;
  #unplugged = new Set<string>();
  /**
   * The networks of the last update. Before the first update, this is undefined, and the rules that
   * the previous agent process installed are left in place.
   */
  #last: readonly DesiredNetwork[] | undefined;
  #asked: string | undefined;
  #works: Promise<void> | undefined;
  #said: string | undefined;
  #nextLook = -Infinity;
  #wake: () => void = () => {};

  constructor(options: DirectPathsOptions) {
    this.#options = options;
  }

  /** Watches veth pairs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#options.host.watch((container) => {
      if (container === undefined || this.#unplugged.size >= MAX_UNPLUGGED) {
        if (this.#last) this.update(this.#last, true, signal);
        return;
      }
      this.#unplugged.add(container);
      this.#go(signal);
      this.#wake();
    }, signal);
  }

  /**
   * Updates the shortcut for these networks in the background. Does nothing if the networks are the
   * same as in the last call, unless `look` is true.
   */
  update(networks: readonly DesiredNetwork[], look: boolean, signal: AbortSignal): void {
    const asked = keyOf(networks);
    this.#last = networks;
    if (asked === this.#asked && !look) return;
    this.#asked = asked;
    this.#wanted = networks;
    this.#go(signal);
  }

  /** Resolves when no work is in progress. */
  async settled(): Promise<void> {
    while (this.#works) await this.#works;
  }

  #go(signal: AbortSignal): void {
    this.#works ??= this.#work(signal).finally(() => {
      this.#works = undefined;
      // New work may have arrived after `#work` found none left.
      if (this.#isPending() && !signal.aborted) this.#go(signal);
    });
  }

  #isPending(): boolean {
    return this.#unplugged.size > 0 || this.#wanted !== undefined;
  }

  async #work(signal: AbortSignal): Promise<void> {
    while (this.#isPending() && !signal.aborted) {
      try {
        await this.#step(signal);
      } catch (error) {
        if (signal.aborted) return;
        // Forget which networks were requested, so that the next `update` applies them again even
        // if they have not changed.
        this.#asked = undefined;
        const reason = messageOf(error);
        if (reason === this.#said) continue;
        this.#said = reason;
        this.#options.logger.log(
          "debug",
          "packets between containers of different nodes use the bridge",
          { reason },
        );
      }
    }
  }

  async #step(signal: AbortSignal): Promise<void> {
    const { host, clock } = this.#options;
    if (this.#unplugged.size > 0) {
      const unplugged = this.#unplugged;
      this.#unplugged = new Set();
      return await host.unplug(unplugged, signal);
    }
    const networks = this.#wanted ?? [];
    const restMs = this.#nextLook - clock.monotonic();
    // Wait out the minimum interval between updates. Skip the wait if the node has no networks, for
    // example because it is leaving the cluster.
    if (restMs > 0 && networks.length > 0) return await this.#rest(restMs, signal);
    this.#wanted = undefined;
    try {
      await host.apply(networks, signal);
      this.#said = undefined;
    } finally {
      this.#nextLook = clock.monotonic() + REST_MS;
    }
  }

  #rest(ms: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const done = () => {
        cancel();
        signal.removeEventListener("abort", done);
        this.#wake = () => {};
        resolve();
      };
      const cancel = this.#options.clock.after(ms, done);
      signal.addEventListener("abort", done, { once: true });
      this.#wake = done;
    });
  }
}

function keyOf(networks: readonly DesiredNetwork[]): string {
  return JSON.stringify(networks.map(({ id, tasks, remotes }) => [
    id,
    tasks,
    tasks.length > 0 ? remotes.map(({ address }) => address) : [],
  ]));
}
