import { Rest } from "@/src/base/clock.ts";
import { heldAddresses } from "@/src/features/floating/model/held.ts";
import { messageOf } from "@/src/base/errors.ts";
import type { Group } from "@/src/base/group.ts";
import { planCertificates, renewalMs, retryDelayMs } from "../core/certificate_plan.ts";
import { authorityOf, type Certificate } from "../model/certificate.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { clusterOf } from "@/src/model/view.ts";
import type { Account, Authority, NameLook, Order } from "../model/certificate_order.ts";
import { AuthorityAccount, awaitsAccount, reasonOf, retryMsOf } from "./authority_account.ts";
import type { LeaderDomainsOptions } from "./tools.ts";
import { signDashboards, signDomain } from "./own_signing.ts";
import { uncertifiedManagers } from "../core/dashboard.ts";

/** Interval between checks of a host name that is waiting for its certificate. */
const LOOK_EVERY_MS = 60_000;
/**
 * Before ordering the certificate for a new host name, the leader waits for the proxies to become
 * reachable at that name, because the proxies of a new cluster need time to start. After waiting
 * this long, the leader orders the certificate anyway.
 */
const START_MS = 2 * 60_000;
const START_LOOK_MS = 3_000;
/**
 * A failed certificate order is retried early when the proxies become reachable at its host name.
 * This is the minimum time between the last recorded attempt and such a retry.
 */
const EARLY_MS = 12 * 60_000;
/** How often certificate authorities are asked whether a certificate has to be renewed early. */
const PLAN_EVERY_MS = 12 * 60 * 60_000;
/** Minimum time between ordering a certificate and renewing it. */
const MIN_AGE_MS = 60 * 60_000;
const MAX_REST_MS = 60 * 60_000;
const MIN_REST_MS = 1_000;
/** Total timeout for checking a host, ordering its certificate and running the user's DNS hook. */
const ORDER_TIMEOUT_MS = 15 * 60_000;

/** This manager's in-memory state for a host, in addition to the replicated record. */
interface Known {
  /** When the wait for the proxies began. It begins again with each new account. */
  sinceMs: number;
  thumbprint?: string;
  nextMs: number;
  /** Whether the proxies were reachable at this host name during the last check. */
  answered?: boolean;
  /** Whether the last check ended because the cluster had no account at the authority. */
  lacksAccount?: boolean;
  /** Whether the authority has set the time of the next order, which then cannot be early. */
  mustWait?: boolean;
}

/** Starts to order certificates for the cluster's domains. */
export function startDomains(group: Group, options: LeaderDomainsOptions): void {
  const domains = new LeaderDomains(options);
  group.go("certificates of domains", (signal) => domains.run(signal));
}

/**
 * Orders and renews certificates one at a time, so that a large number of domains does not exceed
 * the certificate authority's rate limits.
 */
class LeaderDomains {
  readonly #options: LeaderDomainsOptions;
  readonly #known = new Map<string, Known>();
  /** When the certificate authority was last asked for each certificate's renewal time, by id. */
  readonly #planned = new Map<string, number>();
  readonly #account: AuthorityAccount;
  readonly #rest = new Rest();

  constructor(options: LeaderDomainsOptions) {
    this.#options = options;
    this.#account = new AuthorityAccount(options);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { store, clock, logger } = this.#options;
    let isChanged = false;
    const onChange = () => {
      isChanged = true;
      this.#rest.wake();
    };
    const unsubscribe = store.onApply(onChange, ["service", "certificate", "cluster"]);
    const unsubscribeNodes = store.onApply(() => {
      if (uncertifiedManagers(store, clock.now()).length > 0) onChange();
    }, ["node"]);
    try {
      while (!signal.aborted) {
        isChanged = false;
        const restMs = await this.#round(signal).catch((error: unknown) => {
          if (!signal.aborted) {
            logger.faults?.note("domains-stuck", error);
            logger.log("warn", "certificates of domains wait", { error: messageOf(error) });
          }
          return LOOK_EVERY_MS;
        });
        if (!isChanged) {
          await this.#rest.take(this.#options.clock, Math.min(restMs, MAX_REST_MS), signal);
        }
      }
    } finally {
      unsubscribe();
      unsubscribeNodes();
    }
  }

  /** Does all due work. Returns the milliseconds until more work is due. */
  async #round(signal: AbortSignal): Promise<number> {
    const { store, clock } = this.#options;
    await signDashboards(this.#options);
    const plan = planCertificates(store, clock.now());
    for (const name of plan.gone) await this.#options.perform("certificate.remove", { name });
    for (const host of plan.sign) await signDomain(this.#options, host);
    for (const host of this.#known.keys()) if (!plan.order.includes(host)) this.#known.delete(host);
    for (const host of plan.order) {
      const nowMs = clock.now();
      const known = this.#known.get(host) ?? { sinceMs: nowMs, nextMs: 0 };
      this.#known.set(host, known);
      // When a user asks for a retry, the certificate's `Problem` is cleared. So if `Problem` is
      // missing, check the host now instead of at its scheduled time.
      const isAsked = store.byName("certificate", host)?.Problem === undefined;
      if (known.nextMs > nowMs && !(isAsked && known.nextMs > nowMs + START_LOOK_MS)) continue;
      // Check that the host still needs a certificate. An earlier order in this loop may have taken
      // minutes, or may have obtained a wildcard certificate that covers this host.
      if (!planCertificates(store, nowMs).order.includes(host)) continue;
      const order = this.#tryOrder(host, known, signal);
      known.nextMs = nowMs + await this.#signDuring(order, host);
      signal.throwIfAborted();
    }
    await this.#replan(signal);
    const emailMs = await this.#account.sendEmail((sent) => this.#signDuring(sent), signal);
    const soonest = Math.min(
      plan.nextMs,
      emailMs,
      ...[...this.#known.values()].map(({ nextMs }) => nextMs),
    );
    return Math.max(MIN_REST_MS, soonest - clock.now());
  }

  /**
   * Awaits an order, which can take minutes. Meanwhile, signs certificates for new names with the
   * cluster's own CA, because the proxies only serve names that have a certificate.
   */
  async #signDuring<T>(order: Promise<T>, ordered?: string): Promise<T> {
    const { store, clock, logger } = this.#options;
    const ended = new AbortController();
    const sign = async () => {
      while (!ended.signal.aborted) {
        const names = planCertificates(store, clock.now()).sign.filter((name) => name !== ordered);
        if (names.length === 0) {
          await this.#rest.take(this.#options.clock, MAX_REST_MS, ended.signal);
        }
        for (const name of names) await signDomain(this.#options, name);
        await signDashboards(this.#options);
      }
    };
    const signing = sign().catch((error: unknown) => {
      if (!ended.signal.aborted) {
        logger.log("warn", "new domains wait for an order", { error: messageOf(error) });
      }
    });
    try {
      return await order;
    } finally {
      ended.abort();
      await signing;
    }
  }

  /**
   * Checks a host, and orders its certificate if the order can succeed. Returns the milliseconds
   * until the next check.
   */
  async #tryOrder(host: string, known: Known, signal: AbortSignal): Promise<number> {
    const { store, clock, tools, logger } = this.#options;
    const { Web = {} } = clusterOf(store) ?? {};
    const record = store.byName("certificate", host);
    const limited = AbortSignal.any([signal, AbortSignal.timeout(ORDER_TIMEOUT_MS)]);
    let look: NameLook | undefined;
    try {
      if (host.startsWith("*.") && Web.DnsHook === undefined) {
        return await this.#wait(
          host,
          `${host} needs a program that sets TXT records: fleet domain set --dns-hook`,
        );
      }
      const authority = { directory: authorityOf(Web), root: Web.AuthorityRoot };
      const isAsked = known.lacksAccount === true && record?.Problem === undefined;
      const account = await this.#account.ensure(authority, { host, isAsked }, limited);
      known.lacksAccount = !account;
      if (!account) return LOOK_EVERY_MS;
      if (known.thumbprint !== account.Thumbprint) known.sinceMs = clock.now();
      known.thumbprint = account.Thumbprint;
      const retryMs = awaitsAccount(record) ? 0 : timeMs(record?.RetryAt);
      if (Web.DnsHook === undefined) {
        look = await tools.look(host, account.Thumbprint, limited);
        if (look.addresses.length === 0) {
          return await this.#wait(
            host,
            `${host} has no address yet: let it point to ${this.#nodes()[0] ?? "a node"}`,
          );
        }
        if (!look.answers && clock.now() - known.sinceMs < START_MS) {
          const elsewhere = this.#elsewhere(host, look);
          if (elsewhere) await this.#wait(host, elsewhere);
          return START_LOOK_MS;
        }
        const isEarly = look.answers && known.answered === false && !known.mustWait &&
          clock.now() - timeMs(record?.UpdatedAt) > EARLY_MS;
        known.answered = look.answers;
        if (retryMs > clock.now() && !isEarly) return LOOK_EVERY_MS;
      } else if (retryMs > clock.now()) return LOOK_EVERY_MS;
      await this.#order(host, { authority, account, hook: Web.DnsHook, record }, limited);
      logger.log("info", "a domain has a new certificate", { host });
      return 0;
    } catch (error) {
      signal.throwIfAborted();
      known.mustWait = retryMsOf(error) > 0;
      return await this.#fail(host, record, error, look);
    }
  }

  async #order(
    host: string,
    { authority, account, hook, record }: {
      readonly authority: Authority;
      readonly account: Account;
      readonly hook: string | undefined;
      readonly record: Certificate | undefined;
    },
    signal: AbortSignal,
  ): Promise<void> {
    const { tools, perform } = this.#options;
    const setRecord: Order["setRecord"] = hook === undefined ? undefined : async (name, value) => {
      await tools.runHook(hook, ["set", name, value], signal);
      return () => tools.runHook(hook, ["remove", name, value], signal);
    };
    const replaces = record?.Signer === "public" ? record.Chain : undefined;
    const ordered = await tools.order({ authority, account, host, replaces, setRecord }, signal);
    const { chain, key, fromMs, untilMs } = ordered;
    await perform("certificate.put", {
      name: host,
      signer: "public",
      chain,
      key,
      until: timeText(untilMs),
      // Enforce a minimum time between two orders, even if the authority's clock differs from ours.
      renewAt: timeText(
        Math.max(
          ordered.renewMs ?? renewalMs(fromMs, untilMs),
          this.#options.clock.now() + MIN_AGE_MS,
        ),
      ),
    });
  }

  /**
   * Records why a host's certificate cannot be ordered yet. This does not count as a failed
   * attempt, because no order was sent to the authority.
   */
  async #wait(host: string, problem: string): Promise<number> {
    const { store, perform } = this.#options;
    if (store.byName("certificate", host)?.Problem !== problem) {
      await perform("certificate.failed", { name: host, problem });
    }
    return LOOK_EVERY_MS;
  }

  async #fail(
    host: string,
    record: Certificate | undefined,
    error: unknown,
    look: NameLook | undefined,
  ): Promise<number> {
    const { store, clock, perform, logger } = this.#options;
    if (reasonOf(error) === "accountDoesNotExist") {
      // The certificate authority no longer knows our account, which can happen with a private
      // authority. Forget the stored account, so that the next attempt registers a new account.
      await perform("web.keep", { lost: authorityOf(clusterOf(store)?.Web ?? {}) });
    }
    const delayMs = Math.max(retryDelayMs(record ?? {}), retryMsOf(error));
    const elsewhere = look && this.#elsewhere(host, look);
    const problem = `${elsewhere ? `${elsewhere}: ` : ""}${messageOf(error)}`;
    logger.log("warn", "a domain has no new certificate", { host, error: problem });
    await perform("certificate.failed", {
      name: host,
      problem,
      pause: { after: "order", until: timeText(clock.now() + delayMs) },
    });
    return LOOK_EVERY_MS;
  }

  /**
   * Returns a message if the name resolves to machines outside the cluster. This is the most common
   * problem, and a certificate authority cannot diagnose it.
   */
  #elsewhere(host: string, { answers, addresses }: NameLook): string | undefined {
    const nodes = this.#nodes();
    const others = addresses.filter((address) => !nodes.includes(address));
    if (answers || others.length === 0) return undefined;
    return `${host} points to ${others.join(", ")}, which is not a node of this cluster`;
  }

  /** The addresses at which the proxies answer, the floating ones first. */
  #nodes(): string[] {
    const { store } = this.#options;
    const floating = heldAddresses(store).map(({ Address }) => Address);
    const own = [...store.all("node")].flatMap(({ Status }) => Status.Addr ?? []).sort();
    return [...floating, ...own];
  }

  /**
   * Asks the certificate authority whether any certificate must be renewed early, for example
   * because the authority made a mistake when issuing it.
   */
  async #replan(signal: AbortSignal): Promise<void> {
    const { store, clock, tools, perform } = this.#options;
    for (const id of this.#planned.keys()) {
      if (!store.get("certificate", id)) this.#planned.delete(id);
    }
    const { Web = {} } = clusterOf(store) ?? {};
    const authority = { directory: authorityOf(Web), root: Web.AuthorityRoot };
    const account = Web.Accounts?.find(({ Authority }) => Authority === authority.directory);
    if (!account) return;
    for (const { ID, Spec, Signer, Chain, RenewAt } of [...store.all("certificate")]) {
      const lastMs = this.#planned.get(ID) ?? timeMs(store.get("certificate", ID)?.UpdatedAt);
      if (Signer !== "public" || !Chain || clock.now() - lastMs < PLAN_EVERY_MS) continue;
      this.#planned.set(ID, clock.now());
      const renewMs = await tools.renewalTime(authority, account, Chain, signal).catch(() => {});
      signal.throwIfAborted();
      if (!renewMs || renewMs >= timeMs(RenewAt)) continue;
      await perform("certificate.plan", { name: Spec.Name, renewAt: timeText(renewMs) });
    }
  }
}
