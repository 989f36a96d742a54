import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { Semaphore } from "../../base/semaphore.ts";
import type { MeshKind } from "../../core/network/balancing/balancer.ts";
import type { DesiredState } from "../../core/network/desired.ts";
import { type IpvsService, ipvsServices, planIpvs } from "../../core/network/balancing/ipvs.ts";
import { nftBridgeRules } from "../../core/network/nftables/bridge.ts";
import { nftMemoryRules } from "../../core/network/nftables/memory.ts";
import { nftPatch, nftScript } from "../../core/network/nftables/patch.ts";
import type { Table } from "../../core/network/nftables/table.ts";
import { nftRuleset } from "../../core/network/nftables/ruleset.ts";
import type { MeshPorts } from "../../core/network/nftables/senders.ts";
import { type ObservedState, routedBridges } from "../../core/network/observed.ts";
import { nftIpv6Rules } from "../../core/network/nftables/ipv6.ts";
import { type FlowsHost, FlowSweeper } from "./flow_sweeper.ts";
import { KernelTable, type NftHost, tryPatch } from "./kernel_table.ts";

/** The machine's nftables rules and IPVS; `src/adapters/network` implements them. */
export interface RulesHost extends NftHost, FlowsHost {
  /** Replaces fleet's services in IPVS; called only if `observe` has reported IPVS. */
  applyIpvs(services: readonly IpvsService[], signal: AbortSignal): Promise<void>;
  /**
   * Applies a script that shortens conntrack's timeouts. Returns false if the kernel or `nft`
   * refuses the script.
   */
  shortenMemory(script: string, signal: AbortSignal): Promise<boolean>;
}

interface Applying {
  /** Whether the kernel's rules are unknown. */
  readonly fresh: boolean;
  readonly audit?: boolean;
  readonly ports?: MeshPorts | undefined;
}

/**
 * Configures virtual addresses, published ports and isolation in the kernel, with IPVS or with
 * nftables alone.
 */
export class MeshRules {
  readonly #host: RulesHost;
  readonly #logger: Logger;
  #kind: MeshKind | undefined;
  readonly #table: KernelTable;
  readonly #bridgeTable: KernelTable;
  readonly #ipv6Table: KernelTable;
  #usesIpv6 = false;
  /** The rules for bridges that were last written or refused. */
  #bridgeRules: Table | undefined;
  #bridgeProblem: string | undefined;
  #memoryTable: Table | undefined;
  #canShorten = true;
  /** What the last call of `apply` was told about the kernel. */
  #observed: ObservedState | undefined;
  /** One write of the rules at a time. */
  readonly #writing = new Semaphore(1);
  #isReweighed = false;
  readonly #sweeper: FlowSweeper;
  /** Whether the kernel may have lacked rules or IPVS services since the last call of `letGo`. */
  #isRewritten = false;

  constructor({ host, logger }: { readonly host: RulesHost; readonly logger: Logger }) {
    this.#host = host;
    this.#logger = logger;
    this.#sweeper = new FlowSweeper({ host, logger });
    this.#table = new KernelTable({ host, logger });
    this.#ipv6Table = new KernelTable({ host, logger });
    this.#bridgeTable = new KernelTable({ host, logger });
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

  /** Returns false if another program has changed the IPv4 rules. `apply` then writes them all. */
  isIntact({ ruleset }: ObservedState, signal: AbortSignal): Promise<boolean> {
    return this.#writing.run(() => this.#table.isIntact(signal, ruleset));
  }

  /**
   * Applies the desired state. Writes all rules if the kernel's rules are unknown (`fresh`) or have
   * been changed, otherwise only the differences. Returns the IPVS services.
   */
  async apply(
    desired: DesiredState,
    observed: ObservedState,
    how: Applying,
    signal: AbortSignal,
  ): Promise<Pick<ObservedState, "ipvs">> {
    this.observe(observed);
    this.#observed = observed;
    const ipvs = observed.ipvs && ipvsServices(desired);
    const ipv4Rules = this.#ipv4Rules(desired, observed);
    const ipv6Rules = nftIpv6Rules(desired);
    await this.#writing.run(async () => {
      const isStale = this.#isReweighed;
      this.#isReweighed = false;
      // Configure IPVS before applying the nftables rules. The rules mark packets for an IPVS
      // service, so that service must already exist.
      if (ipvs && (isStale || planIpvs(ipvs, observed.ipvs ?? []).length > 0)) {
        await this.#host.applyIpvs(ipvs, signal);
        this.#isRewritten ||= how.audit === true;
      }
      if (how.fresh) this.#table.forget();
      const tables = new Map([
        [this.#table, ipv4Rules],
        [this.#ipv6Table, ipv6Rules],
        [this.#bridgeTable, nftBridgeRules(desired, how.ports)],
      ]);
      await KernelTable.patchTogether({ host: this.#host, logger: this.#logger }, tables, signal);
      await this.#applyIpv4(ipv4Rules, signal);
    });
    await this.#applyIpv6(ipv6Rules, observed, how, signal);
    await this.#shortenMemory(nftMemoryRules(desired), signal);
    return ipvs ? { ipvs } : {};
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
      await this.#applyIpv4(this.#ipv4Rules(desired, observed), signal);
    }).catch(() => {});
  }

  /**
   * Writes and checks the rules for bridges, which {@link apply} only patches. Call this after it,
   * because load balancing is more urgent.
   */
  async after(
    desired: DesiredState,
    audit: boolean,
    signal: AbortSignal,
    ports?: MeshPorts,
  ): Promise<void> {
    const [before, table] = [this.#bridgeRules, nftBridgeRules(desired, ports)];
    const isEmpty = table.chains.size === 0;
    // A kernel without rules on bridges still serves ports and domains. Each audit tries again.
    if (before && nftPatch(before, table) === "" && (isEmpty || !audit)) return;
    try {
      if (audit && !isEmpty) await this.#bridgeTable.isIntact(signal);
      await this.#bridgeTable.write(table, signal);
      this.#bridgeProblem = undefined;
    } catch (error) {
      signal.throwIfAborted();
      const [reason] = messageOf(error).split("\n");
      this.#bridgeProblem = isEmpty
        ? undefined
        : `tasks on the ingress network can reach each other, and source=preserve and the ports of plain containers fail through other nodes (${reason}): use a kernel with CONFIG_NF_TABLES_BRIDGE`;
    }
    this.#bridgeRules = table;
  }

  async #applyIpv6(
    table: Table,
    { hasIpv6Rules }: ObservedState,
    how: Applying,
    signal: AbortSignal,
  ): Promise<void> {
    const isWanted = table.chains.size > 0;
    // A kernel without IPv6 refuses even the removal.
    if (!isWanted && !this.#usesIpv6 && !(hasIpv6Rules && (how.fresh || how.audit))) return;
    if (how.fresh || !isWanted) this.#ipv6Table.forget();
    if (how.audit) await this.#ipv6Table.isIntact(signal);
    await this.#ipv6Table.write(table, signal);
    this.#usesIpv6 = isWanted;
  }

  /**
   * Shortens the conntrack timeout for finished connections to tasks, to avoid a race. When the
   * engine removes a container, it deletes the container's conntrack entries, identifying each by
   * the client's address and port. If a client has just reused that port for a connection to
   * another task, the engine deletes the new entry and breaks that connection. See
   * `nftables/memory.ts`.
   */
  async #shortenMemory(table: Table, signal: AbortSignal): Promise<void> {
    if (!this.#canShorten) return;
    const before = this.#memoryTable;
    const patch = before && nftPatch(before, table);
    const options = { host: this.#host, logger: this.#logger };
    if (
      patch !== "" && !(patch && before.chains.size > 0 && await tryPatch(options, patch, signal))
    ) {
      this.#canShorten = await this.#host.shortenMemory(nftScript(table), signal);
    }
    this.#memoryTable = table;
    if (this.#canShorten) return;
    this.#logger.log("info", "finished connections stay in conntrack for the kernel's usual time", {
      reason: "it has no time-outs for single connections (CONFIG_NF_CONNTRACK_TIMEOUT)",
    });
  }

  #ipv4Rules(desired: DesiredState, observed: ObservedState): Table {
    return nftRuleset(desired, this.#kind, routedBridges(observed));
  }

  async #applyIpv4(table: Table, signal: AbortSignal): Promise<void> {
    if (!await this.#table.write(table, signal)) return;
    this.#isRewritten = true;
    // What has removed these rules may have removed that table too.
    this.#memoryTable = undefined;
  }

  /** Call this after {@link apply}. The conntrack entries go in the background. */
  letGo(desired: DesiredState, audit: boolean, signal: AbortSignal): void {
    this.#sweeper.follow(desired, { audit, isRewritten: this.#isRewritten }, signal);
    this.#isRewritten = false;
  }

  /** Resolves when the work of {@link letGo} has ended. */
  settled(): Promise<void> {
    return this.#sweeper.settled();
  }
}
