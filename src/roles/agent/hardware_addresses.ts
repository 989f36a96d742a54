import { Rest } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import type { DesiredNetwork } from "../../core/network/desired_network.ts";
import type { Runtime } from "../runtime.ts";

/** The operations on the host machine; `src/adapters/network` implements them. */
export interface HardwareAddressHost {
  /**
   * Gives running containers the MAC addresses that other nodes expect. Returns the remaining
   * problems by network name.
   * @param only the names of the networks to check, if not all
   */
  mend(
    networks: readonly Pick<DesiredNetwork, "name" | "bridge">[],
    signal: AbortSignal,
    only?: ReadonlySet<string>,
  ): Promise<ReadonlyMap<string, string>>;
  /**
   * Calls `changed` when a container's MAC address may have changed, with its network if that is
   * known. Runs until the signal aborts.
   */
  watch(changed: (network?: string) => void, signal: AbortSignal): Promise<void>;
}

export interface HardwareAddressesOptions extends Runtime {
  readonly host: HardwareAddressHost;
}

/**
 * Pause between two MAC address checks. Change events come in bursts, and the pause lets a single
 * check handle a whole burst.
 */
const REST_MS = 100;

const namesOf = (networks: readonly { readonly name: string }[]): Set<string> =>
  new Set(networks.map(({ name }) => name));

/**
 * Gives containers the MAC addresses that other nodes expect. Other nodes derive a container's MAC
 * address from its IP address, so they cannot reach the container if the engine has assigned it a
 * different MAC address.
 */
export class HardwareAddresses {
  readonly #options: HardwareAddressesOptions;
  #networks: readonly Pick<DesiredNetwork, "name" | "bridge">[] = [];
  /** The names of the networks that need a check. */
  #due: Set<string> | "all" | undefined;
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
   * Sets the networks whose containers are checked. Starts a check of the new networks, or of all
   * if the caller sets `look`.
   */
  update(networks: readonly DesiredNetwork[], look: boolean): void {
    const [had, has] = [namesOf(this.#networks), namesOf(networks)];
    this.#networks = networks;
    if (look) this.#look();
    else for (const name of had.symmetricDifference(has)) this.#look(name);
  }

  async run(signal: AbortSignal): Promise<void> {
    const stop = () => this.#wake();
    signal.addEventListener("abort", stop, { once: true });
    const watching = this.#options.host.watch((network) => this.#look(network), signal);
    while (!signal.aborted) {
      if (!this.#due) await new Promise<void>((resolve) => this.#wake = resolve);
      if (signal.aborted) break;
      const only = this.#due === "all" ? undefined : this.#due;
      this.#due = undefined;
      await this.#mend(only, signal);
      await new Rest().take(this.#options.clock, REST_MS, signal);
    }
    signal.removeEventListener("abort", stop);
    await watching;
  }

  #look(network?: string): void {
    if (this.#networks.length === 0 && this.#problems.size === 0) return;
    this.#due = network === undefined || this.#due === "all"
      ? "all"
      : (this.#due ?? new Set<string>()).add(network);
    this.#wake();
  }

  async #mend(only: ReadonlySet<string> | undefined, signal: AbortSignal): Promise<void> {
    try {
      this.#problems = new Map([
        ...[...this.#problems].filter(([name]) => only && !only.has(name)),
        ...await this.#options.host.mend(this.#networks, signal, only),
      ]);
      this.#say([...this.#problems.values()].join("; "));
    } catch (error) {
      // The next audit tries again.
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
