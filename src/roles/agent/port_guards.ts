import { messageOf } from "../../base/errors.ts";
import { MissingProgram } from "../../base/installed.ts";
import type { FirewallListing, NodePorts } from "../../core/network/firewall/guard_plan.ts";
import type { NetworkHost } from "./network_host.ts";
import type { BlockedClients } from "../../model/ports/blocked_clients.ts";

/** Keeps the firewall rules of the machine's owner in front of the node's ports. */
export class PortGuards {
  readonly #host: Pick<NetworkHost, "guardPorts">;
  /** The ports of the last success, as JSON. */
  #guarded: string | undefined;
  /** The firewall at the last success, and the ports and peers that the node had then. */
  #last: { readonly listing: FirewallListing; readonly exposed: ReadonlySet<string> } | undefined;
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
   * Call this before the ports open. It reads the firewall for an `audit`, a new port and a new
   * peer, but not when a task of a known port starts or stops. Returns the ports that nftables must translate in place of IPVS.
   */
  async ensure(
    ports: NodePorts,
    audit: boolean,
    signal: AbortSignal,
  ): Promise<ReadonlySet<string>> {
    const wanted = JSON.stringify(ports);
    if (!audit && wanted === this.#guarded) return this.#forwarded;
    const exposed = exposedBy(ports);
    const last = this.#last;
    const recent = !audit && last && exposed.isSubsetOf(last.exposed) ? last.listing : undefined;
    this.#guarded = this.#last = undefined;
    try {
      const { listing, forwarded, blocked } = await this.#host.guardPorts(ports, signal, recent);
      this.#last = listing && { listing, exposed };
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

/** One text for each port and each peer. A port keeps its text when the engine takes it over. */
function exposedBy({ ports, judged = [], peers = [] }: NodePorts): Set<string> {
  const portTexts = [...ports, ...judged].map(({ protocol, published, target, count = 1 }) =>
    `${protocol}/${published}+${count}:${target}`
  );
  return new Set([...portTexts, ...peers]);
}
