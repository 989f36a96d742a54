import { sourceOf } from "../../base/address_range.ts";

/**
 * Each source address has a token bucket. The bucket starts with `CAPACITY` credits, and regains
 * `REFILL_PER_SECOND` credits per second.
 */
const CAPACITY = 3_200;
const REFILL_PER_SECOND = 5;
/**
 * The credits charged for a successful join. The cost is low because a whole rack of machines may
 * join at once from one address.
 */
const COST_ADMITTED = 1;
/**
 * The credits charged for a refused join attempt. A full bucket pays for 64 refused attempts, one
 * for each connection that a source may open. After that, the refill allows one attempt every ten
 * seconds.
 */
const COST_REFUSED = 50;
/**
 * The maximum number of tracked source addresses. Sources with full credit are evicted first,
 * because a new bucket starts full anyway.
 */
const MAX_SOURCES = 4_096;

interface Account {
  credit: number;
  /** When `credit` was last updated, in monotonic milliseconds. */
  atMs: number;
  /** Whether the source's latest attempt was already refused for lack of credit. */
  warned: boolean;
}

export type Verdict =
  | { readonly allowed: true }
  /** `first` marks the first of consecutive refusals, so that the caller logs only once. */
  | { readonly allowed: false; readonly waitMs: number; readonly first: boolean };

/**
 * Rate-limits join attempts per source address. Each attempt is charged the cost of a refusal up
 * front, so that parallel attempts cannot spend the same credit. If the node is admitted, the
 * difference is refunded.
 */
export class JoinAttempts {
  /** Least recently used first. */
  readonly #accounts = new Map<string, Account>();

  get size(): number {
    return this.#accounts.size;
  }

  /**
   * Charges a join attempt to the source's credit, or refuses the attempt if the credit is too low.
   * `address` must not include a port. `nowMs` is monotonic time.
   */
  begin(address: string, nowMs: number): Verdict {
    const source = sourceOf(address);
    const account = this.#accounts.get(source) ?? { credit: CAPACITY, atMs: nowMs, warned: false };
    account.credit = Math.min(CAPACITY, creditOf(account, nowMs));
    account.atMs = nowMs;
    this.#accounts.delete(source);
    this.#accounts.set(source, account);
    this.#forget(nowMs);
    if (account.credit < COST_REFUSED) {
      const first = !account.warned;
      account.warned = true;
      const waitMs = Math.ceil((COST_REFUSED - account.credit) / REFILL_PER_SECOND * 1000);
      return { allowed: false, waitMs, first };
    }
    account.warned = false;
    account.credit -= COST_REFUSED;
    return { allowed: true };
  }

  /**
   * Reduces the charge for an attempt to `COST_ADMITTED`. Call this if the node was admitted, or if
   * the attempt failed through the cluster's own fault.
   */
  excuse(address: string): void {
    const account = this.#accounts.get(sourceOf(address));
    if (account) account.credit += COST_REFUSED - COST_ADMITTED;
  }

  /**
   * When there are too many sources, evicts those that are back at full credit and then, if
   * necessary, the least recently used.
   */
  #forget(nowMs: number): void {
    if (this.#accounts.size <= MAX_SOURCES) return;
    for (const [source, account] of this.#accounts) {
      if (this.#accounts.size <= MAX_SOURCES / 2) return;
      if (creditOf(account, nowMs) >= CAPACITY) this.#accounts.delete(source);
    }
    for (const source of this.#accounts.keys()) {
      if (this.#accounts.size <= MAX_SOURCES) return;
      this.#accounts.delete(source);
    }
  }
}

function creditOf({ credit, atMs }: Account, nowMs: number): number {
  return credit + (nowMs - atMs) / 1000 * REFILL_PER_SECOND;
}
