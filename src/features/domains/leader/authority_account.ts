import { FleetError, messageOf } from "@/src/base/errors.ts";
import { printableSentence } from "@/src/base/printable.ts";
import { minuteText, timeMs, timeText } from "@/src/model/meta.ts";
import { clusterOf } from "@/src/model/view.ts";
import { retryDelayMs } from "../core/certificate_plan.ts";
import { authorityOf, type Certificate } from "../model/certificate.ts";
import type { Account, Authority } from "../model/certificate_order.ts";
import type { LeaderDomainsOptions } from "./tools.ts";

/** The first and the longest pause after a failed registration, unless the authority asks for more. */
const FIRST_RETRY_MS = 60_000;
const LAST_RETRY_MS = 15 * 60_000;
const MAX_REASON_CHARS = 300;

/** Whether the record's `Problem` and `RetryAt` are about the registration, not about an order. */
export const awaitsAccount = (record: Certificate | undefined): boolean =>
  record?.RetryAt !== undefined && !record.Failures;

/** An e-mail address that could not be set on the certificate authority account at `url`. */
interface UnsentEmail {
  readonly url: string;
  readonly email: string;
  readonly failures: number;
  readonly retryMs: number;
}

/** Registers the cluster's account at the authority, and keeps its mail address current. */
export class AuthorityAccount {
  readonly #options: LeaderDomainsOptions;
  #failures = 0;
  #unsent: UnsentEmail | undefined;

  constructor(options: LeaderDomainsOptions) {
    this.#options = options;
  }

  /**
   * Returns the account, or records at the host's certificate why there is none. All hosts and
   * later leaders obey the pause in these records, unless a person has asked for a retry.
   */
  async ensure(
    authority: Authority,
    { host, isAsked }: { readonly host: string; readonly isAsked: boolean },
    signal: AbortSignal,
  ): Promise<Account | undefined> {
    const { store, clock, tools, perform } = this.#options;
    const { Web } = clusterOf(store) ?? {};
    const known = Web?.Accounts?.find(({ Authority }) => Authority === authority.directory);
    if (known) return known;
    const [last] = [...store.all("certificate")].filter(awaitsAccount)
      .sort((a, b) => timeMs(b.RetryAt) - timeMs(a.RetryAt));
    if (last && timeMs(last.RetryAt) > clock.now() && !isAsked) {
      return await this.#record(host, last.Problem!, last.RetryAt!);
    }
    try {
      const Email = Web?.Email ?? "";
      const account = { ...await tools.register(authority, Web?.Email, signal), Email };
      await perform("web.keep", { account });
      this.#failures = 0;
      return account;
    } catch (error) {
      signal.throwIfAborted();
      const ownMs = Math.min(FIRST_RETRY_MS * 2 ** this.#failures++, LAST_RETRY_MS);
      const retryAt = timeText(clock.now() + Math.max(ownMs, retryMsOf(error)));
      const wayOut = /Contact$|^invalidEmail$/.test(String(reasonOf(error)))
        ? "change the address with fleet domain set --email"
        : `the next try is at ${minuteText(retryAt)}`;
      const why = shownReason(error, Web?.Email);
      const problem = `the cluster has no account at the authority yet (${why}): ${wayOut}`;
      return await this.#record(host, problem, retryAt);
    }
  }

  async #record(name: string, problem: string, retryAt: string): Promise<undefined> {
    const { store, perform } = this.#options;
    if (store.byName("certificate", name)?.RetryAt === retryAt) return;
    await perform("certificate.failed", {
      name,
      problem,
      pause: { after: "registration", until: retryAt },
    });
  }

  /**
   * If the configured e-mail address has changed, sends it to the certificate authority. After a
   * failure, returns the time of the next attempt. Otherwise returns `Infinity`. `during` awaits
   * the request.
   */
  async sendEmail(
    during: (request: Promise<void>) => Promise<void>,
    signal: AbortSignal,
  ): Promise<number> {
    const { store, clock, tools, perform, logger } = this.#options;
    const { Web = {} } = clusterOf(store) ?? {};
    const authority = { directory: authorityOf(Web), root: Web.AuthorityRoot };
    const account = Web.Accounts?.find(({ Authority }) => Authority === authority.directory);
    const { Email = "" } = Web;
    if (this.#unsent?.email !== Email || this.#unsent.url !== account?.URL) {
      this.#unsent = undefined;
    }
    if (!account || account.Email === Email) return Infinity;
    if (this.#unsent && this.#unsent.retryMs > clock.now()) return this.#unsent.retryMs;
    try {
      await during(tools.setContact(authority, account, Web.Email, signal));
    } catch (error) {
      signal.throwIfAborted();
      logger.log("warn", "the authority does not have the mail address yet", {
        error: messageOf(error),
      });
      const failures = this.#unsent?.failures ?? 0;
      const retryMs = clock.now() +
        Math.max(retryDelayMs({ Failures: failures }), retryMsOf(error));
      this.#unsent = { url: account.URL, email: Email, failures: failures + 1, retryMs };
      await perform("web.keep", { account: { ...account, Problem: shownReason(error, Email) } });
      return retryMs;
    }
    const { Problem: _, ...accepted } = account;
    await perform("web.keep", { account: { ...accepted, Email } });
    return Infinity;
  }
}

/** Viewers read this reason, but may not read the mail address. */
function shownReason(error: unknown, email: string | undefined): string {
  const reason = email ? messageOf(error).replaceAll(email, "…") : messageOf(error);
  return printableSentence(reason).slice(0, MAX_REASON_CHARS);
}

/** The last segment of the ACME error type, such as `accountDoesNotExist`. */
export const reasonOf = (error: unknown): unknown =>
  (error as { readonly reason?: unknown }).reason;

/**
 * Returns the delay in milliseconds that the certificate authority demands before the next request,
 * or 0 if the error specifies no delay.
 */
export function retryMsOf(error: unknown): number {
  const { retryMs } = error as { readonly retryMs?: number };
  return error instanceof FleetError && typeof retryMs === "number" ? retryMs : 0;
}
