import { Rest } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import type { DesiredNetwork } from "../../core/network/desired_network.ts";
import type { Runtime } from "../runtime.ts";

/** The operations on the host machine; `src/adapters/network` implements them. */
export interface HardwareAddressHost {
  /**
   * Gives running containers the MAC addresses that other nodes expect. Returns the remaining
   * problems by network name.
   */
  mend(
    networks: readonly Pick<DesiredNetwork, "name" | "bridge">[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, string>>;
  /**
   * Calls `changed` when a container's MAC address may have changed. Runs until the signal aborts.
   */
  watch(changed: () => void, signal: AbortSignal): Promise<void>;
}

export interface HardwareAddressesOptions extends Runtime {
  readonly host: HardwareAddressHost;
}

/**
 * Pause between two MAC address checks. Change events come in bursts, and the pause lets a single
 * check handle a whole burst.
 */
const REST_MS = 100;

/**
 * Gives containers the MAC addresses that other nodes expect. Other nodes derive a container's MAC
 * address from its IP address, so they cannot reach the container if the engine has assigned it a
 * different MAC address.
 */
export class HardwareAddresses {
  readonly #options: HardwareAddressesOptions;
  #networks: readonly Pick<DesiredNetwork, "name" | "bridge">[] = [];
  #due = false;
  #problems: ReadonlyMap<string, string> = new Map();
  #said = "";
  #wake: () => void = () => {};

  constructor(options: HardwareAddressesOptions) {
    this.#options = options;
  }

  /** The problems that the last MAC address check could not fix, keyed by network name. */
  get problems(): ReadonlyMap<string, string> {
    return this.#problems;
  }

  /**
   * Sets the networks whose containers are checked. Starts a check if the networks have changed, or
   * if the caller forces a check by setting `look`.
   */
  update(networks: readonly DesiredNetwork[], look: boolean): void {
    const isSame = networks.length === this.#networks.length &&
      networks.every(({ name }, i) => this.#networks[i]?.name === name);
    this.#networks = networks;
    if (look || !isSame) this.#look();
  }

  async run(signal: AbortSignal): Promise<void> {
    const stop = () => this.#wake();
    signal.addEventListener("abort", stop, { once: true });
    const watching = this.#options.host.watch(() => this.#look(), signal);
    while (!signal.aborted) {
      if (!this.#due) await new Promise<void>((resolve) => this.#wake = resolve);
      if (signal.aborted) break;
      this.#due = false;
      await this.#mend(signal);
      await new Rest().take(this.#options.clock, REST_MS, signal);
    }
    signal.removeEventListener("abort", stop);
    await watching;
  }

  #look(): void {
    if (this.#networks.length === 0 && this.#problems.size === 0) return;
    this.#due = true;
    this.#wake();
  }

  async #mend(signal: AbortSignal): Promise<void> {
    try {
      this.#problems = await this.#options.host.mend(this.#networks, signal);
      this.#say([...this.#problems.values()].join("; "));
    } catch (error) {
      // The next check tries again.
      if (signal.aborted) return;
      this.#options.logger.faults?.note("container-unchecked", error);
      this.#say(messageOf(error));
    }
  }

  /** Logs a problem once, not at each check. */
  #say(trouble: string): void {
    if (trouble !== "" && trouble !== this.#said) {
      this.#options.logger.log("warn", "MAC addresses of containers could not be compared", {
        error: trouble,
      });
    }
    this.#said = trouble;
  }
}
