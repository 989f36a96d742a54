import type { Clock } from "../../base/clock.ts";
import { FleetError, kindOf, messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { JoinAttempts } from "../../core/pki/join_attempts.ts";
import type { IssueReply } from "../manager/certificate_authority.ts";

/**
 * Errors caused by the requesting node. Other errors, such as a missing leader, do not count
 * towards the rate limit of the node's address.
 */
const REFUSALS = new Set(["unauthorized", "invalid", "forbidden", "conflict"]);

/**
 * Rate-limits and logs requests from nodes that have no valid certificate. An address whose
 * requests are refused too often has to wait.
 */
export class JoinDoor {
  readonly #attempts = new JoinAttempts();
  readonly #clock: Clock;
  readonly #logger: Logger;

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /**
   * Runs `ask` unless the address has to wait.
   * @throws FleetError unavailable, with the time to wait; also rethrows errors from `ask`
   */
  async pass(
    remoteAddress: string,
    ask: () => Promise<unknown>,
    done = "a node joined",
  ): Promise<unknown> {
    const from = withoutPort(remoteAddress);
    const verdict = this.#attempts.begin(from, this.#clock.monotonic());
    if (!verdict.allowed) {
      const seconds = Math.ceil(verdict.waitMs / 1000);
      if (verdict.first) {
        this.#logger.log("warn", "too many attempts to join; further ones are refused unread", {
          from,
          seconds,
        });
      }
      throw new FleetError(
        "unavailable",
        `too many attempts to join from ${from}: try again in ${seconds} s`,
      );
    }
    try {
      const reply = await ask();
      this.#attempts.excuse(from);
      const { nodeId, role } = (reply ?? {}) as Partial<IssueReply>;
      this.#logger.log("info", done, { node: nodeId, role, from });
      return reply;
    } catch (error) {
      if (!REFUSALS.has(kindOf(error))) this.#attempts.excuse(from);
      // This cannot flood the log, because attempts are rate-limited.
      this.#logger.log("warn", "a node was refused", { from, reason: messageOf(error) });
      throw error;
    }
  }
}

/** Removes the port: `10.0.0.7:51234` becomes `10.0.0.7`, and `[::1]:51234` becomes `::1`. */
function withoutPort(remoteAddress: string): string {
  return remoteAddress.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1").replace(/^::ffff:/, "");
}
