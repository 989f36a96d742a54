import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import type { DesiredState } from "../../core/network/desired.ts";
import type { Operation, Plan } from "../../core/network/operations.ts";
import type { NetworkHost } from "./network_host.ts";

/** Encrypts the traffic between nodes on encrypted networks. */
export class Encryption {
  /** Counts the repairs of encryption settings that another program had changed. */
  drift = 0;
  /** The last applied settings as JSON; `unknown` after the agent's start and after a failure. */
  #asked = "unknown";
  readonly #options: { readonly host: NetworkHost; readonly logger: Logger };

  constructor(options: { readonly host: NetworkHost; readonly logger: Logger }) {
    this.#options = options;
  }

  /**
   * Sets up encryption. Call this before the operations of `plan` run, so that no traffic is sent
   * unencrypted. Returns the operations that may run: if encryption fails, those for encrypted
   * networks are left out.
   */
  async apply(
    { networks }: DesiredState,
    audit: boolean,
    plan: Plan,
    problems: Map<string, string>,
    signal: AbortSignal,
  ): Promise<readonly Operation[]> {
    const sealed = networks.filter(({ encryption }) => encryption);
    const asked = JSON.stringify(
      sealed.map(({ encryption, local, peers }) => [encryption, local, peers]),
    );
    if ((sealed.length === 0 || !audit) && asked === this.#asked) return plan.operations;
    try {
      const changes = await this.#options.host.applyEncryption(networks, signal);
      if (asked === this.#asked && changes > 0) {
        this.drift += changes;
        this.#options.logger.log("warn", "encryption between nodes had been changed; repaired", {
          count: changes,
        });
      }
      this.#asked = asked;
      return plan.operations;
    } catch (error) {
      signal.throwIfAborted();
      this.#asked = "unknown";
      for (const { id, name } of sealed) {
        if (!problems.has(id)) problems.set(id, `network ${name}: ${messageOf(error)}`);
      }
      const without = new Set(sealed.map(({ id }) => id));
      return plan.operations.filter((operation) =>
        !("network" in operation) || !without.has(operation.network)
      );
    }
  }
}
