import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { Semaphore } from "../../base/semaphore.ts";
import type { MeshKind, RealServer } from "../../core/network/balancing/balancer.ts";
import type { DesiredState } from "../../core/network/desired.ts";
import { ipvsServices, planIpvs } from "../../core/network/balancing/ipvs.ts";
import type { IpvsService } from "../../core/network/balancing/ipvs.ts";
import { type Flow, staleFlows } from "../../core/network/balancing/stale_flows.ts";
import { nftBridgeRules } from "../../core/network/nftables/bridge.ts";
import { nftMemoryRules } from "../../core/network/nftables/memory.ts";
import { nftListings, nftPatch, nftScript } from "../../core/network/nftables/patch.ts";
import { type Table, tableOf } from "../../core/network/nftables/table.ts";
import { nftRuleset } from "../../core/network/nftables/ruleset.ts";
import type { MeshPorts } from "../../core/network/nftables/senders.ts";
import { routedBridges } from "../../core/network/observed.ts";
import type { ObservedState } from "../../core/network/observed.ts";
import { nftIpv6Rules } from "../../core/network/nftables/ipv6.ts";

/** The machine's nftables rules and IPVS; `src/adapters/network` implements them. */
export interface RulesHost {
  /** Replaces fleet's services in IPVS; called only if `observe` has reported IPVS. */
  applyIpvs(services: readonly IpvsService[], signal: AbortSignal): Promise<void>;
  /**
   * Replaces all of fleet's rules with those of the script; returns a listing of the resulting
   * ruleset.
   */
  applyRuleset(script: string, signal: AbortSignal): Promise<string>;
  /** Atomically applies a script that changes some of the rules. */
  patchRuleset(script: string, signal: AbortSignal): Promise<void>;
  /** The output of `nft list` for each of these argument lists; empty for missing rules. */
  listRules?(listings: readonly (readonly string[])[], signal: AbortSignal): Promise<string>;
  /**
   * Applies a script that shortens conntrack's timeouts. Returns false if the kernel or `nft`
   * refuses the script.
   */
  shortenMemory(script: string, signal: AbortSignal): Promise<boolean>;
  /** The conntrack entries of UDP flows and of unanswered TCP connections. */
  flows(signal: AbortSignal): Promise<readonly Flow[]>;
  /** Deletes the conntrack entries of these flows. */
  forget(flows: readonly Flow[], signal: AbortSignal): Promise<void>;
}

/**
 * Stands in for the listing of the nftables ruleset after a partial update. The rules are not
 * listed again after such an update, because listing many rules is slow.
 */
export const NOT_LISTED = "not listed";

/**
 * After a change, this many audits (periodic checks of the kernel's state) look for stale conntrack
 * entries again, because packets in flight can create them.
 */
const LOOKS_AFTER = 12;

/**
 * Configures virtual addresses, published ports and isolation in the kernel, with IPVS or with
 * nftables alone.
 */
export class MeshRules {
  readonly #host: RulesHost;
  readonly #logger: Logger;
  #kind: MeshKind | undefined;
  #table: Table | undefined;
  #ipv6Table = tableOf("ip6", []);
  /** The current rules for bridges; undefined when the agent has just started. */
  #bridgeTable: Table | undefined;
  /** The kernel's listing of these rules, right after they were written. */
  #bridgeListing: string | undefined;
  #bridgeProblem: string | undefined;
  #memoryTable: Table | undefined;
  #canShorten = true;
  /** What the last call of `apply` was told about the kernel. */
  #observed: ObservedState | undefined;
  /** One write of the rules at a time. */
  readonly #writing = new Semaphore(1);
  #isReweighed = false;
  /** The state at the last call of `letGo`. */
  #flowsFor: DesiredState | undefined;
  /** Whether the kernel may have lacked rules or IPVS services since then. */
  #isRewritten = false;
  #looksLeft = 0;

  constructor({ host, logger }: { readonly host: RulesHost; readonly logger: Logger }) {
    this.#host = host;
    this.#logger = logger;
  }

  /** The load balancer in use. Undefined until `observe` has been called. */
  get kind(): MeshKind | undefined {
    return this.#kind;
  }

  /** Why the rules for bridges are missing, if they are. */
  get problems(): readonly (readonly [subject: string, problem: string])[] {
    return this.#bridgeProblem === undefined ? [] : [["bridge rules", this.#bridgeProblem]];
  }

  /** Whether `reweigh` has changed the kernel since `apply` last returned its state. */
  get isReweighed(): boolean {
    return this.#isReweighed;
  }

  observe({ ipvs }: ObservedState): void {
    this.#kind = ipvs ? "ipvs" : "nftables";
  }

  /**
   * Applies the desired state. Writes all rules if the kernel's rules are unknown (`fresh`) or may
   * have been changed (`renew`), otherwise only the differences. Returns the IPVS services, and the
   * listing of the rules or {@link NOT_LISTED}.
   */
  async apply(
    desired: DesiredState,
    observed: ObservedState,
    how: { readonly fresh: boolean; readonly renew: boolean; readonly audit?: boolean },
    signal: AbortSignal,
  ): Promise<Pick<ObservedState, "ruleset" | "ipvs">> {
    this.observe(observed);
    this.#observed = observed;
    const ipvs = observed.ipvs && ipvsServices(desired);
    const ruleset = await this.#writing.run(async () => {
      const isStale = this.#isReweighed;
      this.#isReweighed = false;
      // Configure IPVS before applying the nftables rules. The rules mark packets for an IPVS
      // service, so that service must already exist.
      if (ipvs && (isStale || planIpvs(ipvs, observed.ipvs ?? []).length > 0)) {
        await this.#host.applyIpvs(ipvs, signal);
        this.#isRewritten ||= how.audit === true;
      }
      const listing = await this.#applyRules(desired, observed, how, signal);
      return isStale ? NOT_LISTED : listing;
    });
    await this.#applyIpv6(nftIpv6Rules(desired), observed, how, signal);
    await this.#shortenMemory(nftMemoryRules(desired), how.fresh || how.renew, signal);
    return { ruleset, ...(ipvs ? { ipvs } : {}) };
  }

  /**
   * Applies a state that differs from the last applied one only in its weights. May be called at
   * any time. Never throws, because the next pass writes the same and reports a failure.
   */
  async reweigh(desired: DesiredState, signal: AbortSignal): Promise<void> {
    const observed = this.#observed;
    if (!observed) return;
    await this.#writing.run(async () => {
      this.#isReweighed = true;
      if (observed.ipvs) await this.#host.applyIpvs(ipvsServices(desired), signal);
      await this.#applyRules(desired, observed, { fresh: false, renew: false }, signal);
    }).catch(() => {});
  }

  /**
   * Applies the rules for bridges. Call this after {@link apply}, because load balancing is more
   * urgent.
   */
  async after(
    desired: DesiredState,
    audit: boolean,
    signal: AbortSignal,
    ports?: MeshPorts,
  ): Promise<void> {
    const table = nftBridgeRules(desired, ports);
    const before = this.#bridgeTable;
    // Do not rewrite unchanged rules. The kernel would report the write as a change, and the node
    // only skips an audit if no change was reported.
    const isSame = before !== undefined && nftPatch(before, table) === "";
    if (table.chains.size > 0) {
      if (isSame && (!audit || await this.#isBridgeIntact(table, signal))) return;
      await this.#writeBridge(table, audit, signal);
    } else {
      this.#bridgeProblem = undefined;
      if (isSame) return;
      try {
        await this.#host.patchRuleset(nftScript(table), signal);
      } catch (error) {
        signal.throwIfAborted();
        this.#logger.log("debug", "the kernel has no rules on bridges that could be removed", {
          error: messageOf(error),
        });
      }
    }
    this.#bridgeTable = table;
  }

  /** A kernel without rules on bridges still serves ports and domains. Each audit tries again. */
  async #writeBridge(table: Table, audit: boolean, signal: AbortSignal): Promise<void> {
    try {
      const before = audit || this.#bridgeProblem ? undefined : this.#bridgeTable;
      if (!await this.#patch(before, table, signal)) {
        await this.#host.patchRuleset(nftScript(table), signal);
      }
      // Tasks wait for other passes, so only an audit lists the rules. It writes unlisted ones again.
      this.#bridgeListing = audit
        ? await this.#host.listRules?.(nftListings(table), signal)
        : undefined;
      this.#bridgeProblem = undefined;
    } catch (error) {
      signal.throwIfAborted();
      this.#bridgeListing = undefined;
      const [reason] = messageOf(error).split("\n");
      this.#bridgeProblem =
        `tasks on the ingress network can reach each other, and source=preserve fails (${reason}): use a kernel with CONFIG_NF_TABLES_BRIDGE`;
    }
  }

  async #isBridgeIntact(table: Table, signal: AbortSignal): Promise<boolean> {
    const written = this.#bridgeListing;
    return Boolean(written) && written === await this.#host.listRules?.(nftListings(table), signal);
  }

  async #applyIpv6(
    table: Table,
    { hasIpv6Rules }: ObservedState,
    how: { readonly fresh: boolean; readonly renew: boolean; readonly audit?: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const isWanted = table.chains.size > 0;
    const isRead = how.fresh || how.audit;
    const isInDoubt = isRead && (isWanted ? how.fresh || how.renew || !hasIpv6Rules : hasIpv6Rules);
    if (isInDoubt || !await this.#patch(this.#ipv6Table, table, signal)) {
      await this.#host.patchRuleset(nftScript(table), signal);
    }
    this.#ipv6Table = table;
  }

  /** Writes only the differences. Returns false if the caller must write the whole table. */
  async #patch(before: Table | undefined, table: Table, signal: AbortSignal): Promise<boolean> {
    if (!before) return false;
    const patch = nftPatch(before, table);
    try {
      if (patch !== "") await this.#host.patchRuleset(patch, signal);
      return true;
    } catch (error) {
      signal.throwIfAborted();
      this.#logger.log(
        "debug",
        "all rules are written again, because a part could not be changed",
        {
          error: messageOf(error),
        },
      );
      return false;
    }
  }

  /**
   * Shortens the conntrack timeout for finished connections to tasks, to avoid a race. When the
   * engine removes a container, it deletes the container's conntrack entries, identifying each by
   * the client's address and port. If a client has just reused that port for a connection to
   * another task, the engine deletes the new entry and breaks that connection. See
   * `nftables/memory.ts`.
   */
  async #shortenMemory(table: Table, again: boolean, signal: AbortSignal): Promise<void> {
    if (!this.#canShorten) return;
    const before = again || !this.#memoryTable?.chains.size ? undefined : this.#memoryTable;
    const isSame = !again && this.#memoryTable && nftPatch(this.#memoryTable, table) === "";
    if (!isSame && !await this.#patch(before, table, signal)) {
      this.#canShorten = await this.#host.shortenMemory(nftScript(table), signal);
    }
    this.#memoryTable = table;
    if (this.#canShorten) return;
    this.#logger.log("info", "finished connections stay in conntrack for the kernel's usual time", {
      reason: "it has no time-outs for single connections (CONFIG_NF_CONNTRACK_TIMEOUT)",
    });
  }

  async #applyRules(
    desired: DesiredState,
    observed: ObservedState,
    { fresh, renew }: { readonly fresh: boolean; readonly renew: boolean },
    signal: AbortSignal,
  ): Promise<string> {
    const table = nftRuleset(desired, this.#kind, routedBridges(observed));
    const before = fresh || renew ? undefined : this.#table;
    if (before && nftPatch(before, table) === "") return observed.ruleset;
    if (await this.#patch(before, table, signal)) {
      this.#table = table;
      return NOT_LISTED;
    }
    const listing = await this.#host.applyRuleset(nftScript(table), signal);
    this.#isRewritten = true;
    this.#table = table;
    return listing;
  }

  /** Deletes the conntrack entries that keep clients from the present tasks (`stale_flows.ts`). */
  async letGo(desired: DesiredState, audit: boolean, signal: AbortSignal): Promise<void> {
    const before = this.#flowsFor;
    this.#flowsFor = desired;
    const [had, has] = [before ? routesOf(before) : new Set<string>(), routesOf(desired)];
    const added = [...has.difference(had)];
    // Other new routes can wait for an audit: the kernel keeps no entry for a refused client.
    const isUrgent = this.#isRewritten || !had.isSubsetOf(has) ||
      added.some((route) => route.startsWith("udp"));
    this.#isRewritten = false;
    if (isUrgent || added.length > 0) this.#looksLeft = LOOKS_AFTER;
    if (!isUrgent && !(audit && this.#looksLeft-- > 0)) return;
    if (desired.networks.length === 0 && !before?.networks.length) return;
    try {
      const stale = staleFlows(desired, await this.#host.flows(signal), before?.networks);
      if (stale.length > 0) await this.#host.forget(stale, signal);
    } catch (error) {
      signal.throwIfAborted();
      this.#logger.log("debug", "stale conntrack entries were not deleted", {
        error: messageOf(error),
      });
    }
  }
}

/** One text for each way from a virtual address or a published port to a task. */
function routesOf({ balancers, published, avoided }: DesiredState): Set<string> {
  const routes = (from: string, reals: readonly RealServer[]): string[] =>
    reals.filter(({ address }) => !avoided?.has(address))
      .map(({ address, weight }) => `${from} ${address} ${weight}`);
  return new Set([
    ...balancers.flatMap(({ address, reals }) => routes(address, reals)),
    ...published.flatMap(({ protocol, published, target, count, except, addresses, reals }) =>
      routes(`${protocol} ${published} ${target} ${count} ${except} ${addresses}`, reals)
    ),
  ]);
}
