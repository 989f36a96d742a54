import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { isOnlyPatched, type Listed } from "../../core/network/nftables/listing.ts";
import { nftListings, nftPatch, nftRepeat, nftScript } from "../../core/network/nftables/patch.ts";
import type { Table } from "../../core/network/nftables/table.ts";

export interface NftHost {
  /** Applies a script atomically. */
  patchRuleset(script: string, signal: AbortSignal): Promise<void>;
  /** The output of `nft` for each of these argument lists; empty for missing rules. */
  listRules(listings: readonly (readonly string[])[], signal: AbortSignal): Promise<string>;
}

interface Options {
  readonly host: NftHost;
  readonly logger: Logger;
}

/** Applies a patch. Returns false if the kernel refuses it, so that the whole table is needed. */
export async function tryPatch(
  { host, logger }: Options,
  patch: string,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    if (patch !== "") await host.patchRuleset(patch, signal);
    return true;
  } catch (error) {
    signal.throwIfAborted();
    logger.log("debug", "all rules are written again, because a part could not be changed", {
      error: messageOf(error),
    });
    return false;
  }
}

/** A patch can neither create nor remove a table. */
const isPatchable = (before: Table | undefined, after: Table): boolean =>
  before !== undefined && before.chains.size > 0 && after.chains.size > 0;

/** One nftables table that fleet changes by patches, and checks at audits. One call at a time. */
export class KernelTable {
  readonly #options: Options;
  /** Undefined while the kernel's rules are unknown. */
  #table: Table | undefined;
  /** The last state that was listed and found right. */
  #checked: Listed | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  /**
   * Patches several tables in one transaction, because each call of `nft` waits for the kernel.
   * Call `write` for each of them afterwards: it does what a patch could not do.
   */
  static async patchTogether(
    options: Options,
    wanted: ReadonlyMap<KernelTable, Table>,
    signal: AbortSignal,
  ): Promise<void> {
    const changes = [...wanted]
      .filter(([kernel, table]) => isPatchable(kernel.#table, table))
      .map(([kernel, table]) => ({ kernel, table, patch: nftPatch(kernel.#table!, table) }))
      .filter(({ patch }) => patch !== "");
    if (!await tryPatch(options, changes.map(({ patch }) => patch).join(""), signal)) return;
    for (const { kernel, table } of changes) kernel.#table = table;
  }

  /** Makes the next write replace the whole table. */
  forget(): void {
    this.#table = this.#checked = undefined;
  }

  /** Writes only the differences if it can. Returns true if it has written the whole table. */
  async write(table: Table, signal: AbortSignal): Promise<boolean> {
    const before = this.#table;
    if (before === table) return false;
    const patch = before && nftPatch(before, table);
    if (patch === "") return false;
    if (patch && isPatchable(before, table) && await tryPatch(this.#options, patch, signal)) {
      this.#table = table;
      return false;
    }
    this.forget();
    await this.#options.host.patchRuleset(nftScript(table), signal);
    this.#checked = await this.#list(table, signal);
    this.#table = table;
    return true;
  }

  /**
   * Returns false if another program has changed the table; the next write then replaces it.
   * @param recent a listing that saves a new one if nothing has changed
   */
  async isIntact(signal: AbortSignal, recent?: string): Promise<boolean> {
    const [checked, table] = [this.#checked, this.#table];
    if (!checked || !table) return true;
    if (table === checked.table && recent === checked.listing) return true;
    // A listing cannot show whether a patched chain is right, so such chains are written once more.
    const isRepeated = await tryPatch(this.#options, nftRepeat(checked.table, table), signal);
    const now = await this.#list(table, signal);
    const isIntact = isRepeated && isOnlyPatched(checked, now);
    if (isIntact) this.#checked = now;
    else this.forget();
    return isIntact;
  }

  async #list(table: Table, signal: AbortSignal): Promise<Listed> {
    return { table, listing: await this.#options.host.listRules(nftListings(table), signal) };
  }
}
