/**
 * What the agent (`name_thread.ts`) and the name server (`thread_main.ts`) exchange: messages, and
 * counters in shared memory.
 */
import type { NameTable } from "../../core/network/names/names.ts";

export interface DnsStats {
  readonly queries: number;
  /** Number of queries answered from the cluster's name table, including negative answers. */
  readonly answered: number;
  readonly forwarded: number;
  /**
   * Number of queries answered with SERVFAIL, because no upstream server answered or too many
   * queries were in progress.
   */
  readonly failed: number;
  /** Messages that were dropped or answered with FORMERR, NOTIMP or REFUSED. */
  readonly malformed: number;
}

/** The counters in shared memory: the name server's thread writes them, and the agent reads them. */
export type Counts = Float64Array<SharedArrayBuffer>;

const PLACES = { queries: 0, answered: 1, forwarded: 2, failed: 3, malformed: 4 } as const;

export function newCounts(): Counts {
  const bytes = Object.keys(PLACES).length * Float64Array.BYTES_PER_ELEMENT;
  return new Float64Array(new SharedArrayBuffer(bytes));
}

export function count(counts: Counts, what: keyof DnsStats): void {
  counts[PLACES[what]]!++;
}

export function statsOf(counts: Counts): DnsStats {
  const [queries = 0, answered = 0, forwarded = 0, failed = 0, malformed = 0] = counts;
  return { queries, answered, forwarded, failed, malformed };
}

export interface ListenFailure {
  readonly address: string;
  readonly reason: string;
}

export type ToThread =
  | { readonly kind: "start"; readonly counts: Counts }
  | { readonly kind: "table"; readonly table: NameTable }
  | { readonly kind: "list refused"; readonly service: string }
  | {
    readonly kind: "listen";
    readonly addresses: readonly string[];
    readonly asksHostsInside: boolean;
  };

export type FromThread =
  | { readonly kind: "table taken" }
  | { readonly kind: "refused"; readonly names: readonly string[] }
  | { readonly kind: "listens"; readonly failures: readonly ListenFailure[] };
