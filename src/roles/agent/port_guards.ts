import { messageOf } from "../../base/errors.ts";
import { MissingProgram } from "../../base/installed.ts";
import type { NodePorts } from "../../core/network/firewall/guard_plan.ts";
import type { NetworkHost } from "./network_host.ts";
import type { BlockedClients } from "../../model/ports/blocked_clients.ts";

/** Keeps the firewall rules of the machine's owner in front of the node's ports. */
export class PortGuards {
  readonly #host: Pick<NetworkHost, "guardPorts">;
  /** The ports of the last success, as JSON. */
  #guarded: string | undefined;
  #forwarded: ReadonlySet<string> = new Set();
  #blocked: readonly BlockedClients[] | undefined;
  #problem: string | undefined;

  constructor(host: Pick<NetworkHost, "guardPorts">) {
    this.#host = host;
  }

  /** Undefined until the firewall was read. */
  get blocked(): readonly BlockedClients[] | undefined {
    return this.#blocked;
  }

  get problems(): readonly (readonly [subject: string, problem: string])[] {
    return this.#problem === undefined ? [] : [["firewall", this.#problem]];
  }

  /**
   * Call this before the ports open. It reads the firewall for an `audit` and for other ports than
   * the last time. Returns the ports that nftables must translate in place of IPVS.
   */
  async ensure(
    ports: NodePorts,
    audit: boolean,
    signal: AbortSignal,
  ): Promise<ReadonlySet<string>> {
    const wanted = JSON.stringify(ports);
    if (!audit && wanted === this.#guarded) return this.#forwarded;
    this.#guarded = undefined;
    try {
      const { forwarded, blocked } = await this.#host.guardPorts(ports, signal);
      this.#forwarded = new Set(forwarded);
      this.#blocked = blocked;
      [this.#guarded, this.#problem] = [wanted, undefined];
    } catch (error) {
      signal.throwIfAborted();
      // A missing program is reported with the mesh's network.
      this.#problem = error instanceof MissingProgram || ports.ports.length === 0
        ? undefined
        : `the rules in DOCKER-USER may not apply to published ports (${messageOf(error)}): ` +
          "block these ports in the chain INPUT too";
    }
    return this.#forwarded;
  }
}
