import { sleep } from "../../base/clock.ts";
import type { Clock } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";

export interface HairpinsOptions {
  readonly host: {
    /** Turns hairpin mode on for all containers on fleet's bridges. */
    ensure(signal: AbortSignal): Promise<void>;
    /** Calls `plugged` when a bridge may have a new port. Runs until the signal aborts. */
    watch(plugged: () => void, signal: AbortSignal): Promise<void>;
  };
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Pause between two checks, so that one check handles a burst of new containers. */
const REST_MS = 250;

/**
 * Lets a task reach itself at its service's virtual address. With `bridge-nf-call-iptables`, the
 * kernel translates that address on the bridge, and the frame must leave by the port that it came
 * from. A bridge drops such a frame unless the port is in hairpin mode.
 */
export class Hairpins {
  readonly #options: HairpinsOptions;
  #hasNetworks = false;
  #due = Promise.withResolvers<void>();
  #lastError = "";

  constructor(options: HairpinsOptions) {
    this.#options = options;
  }

  /** Starts a check at the node's first network, and at each `audit`. */
  update(hasNetworks: boolean, audit: boolean): void {
    if (hasNetworks && (audit || !this.#hasNetworks)) this.#due.resolve();
    this.#hasNetworks = hasNetworks;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { host, clock } = this.#options;
    const wake = () => this.#due.resolve();
    signal.addEventListener("abort", wake, { once: true });
    const watching = host.watch(wake, signal);
    while (!signal.aborted) {
      await this.#due.promise;
      this.#due = Promise.withResolvers();
      if (signal.aborted || !this.#hasNetworks) continue;
      await this.#check(signal);
      await sleep(clock, REST_MS, signal).catch(() => {});
    }
    await watching;
  }

  /** Logs a failure once. The next audit tries again. */
  async #check(signal: AbortSignal): Promise<void> {
    const { host, logger } = this.#options;
    const error = await host.ensure(signal).then(() => "", messageOf);
    if (error !== "" && error !== this.#lastError && !signal.aborted) {
      logger.log("warn", "tasks may not reach themselves by their service's name", { error });
    }
    this.#lastError = error;
  }
}
