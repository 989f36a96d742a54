import { FleetError, kindOf } from "../../base/errors.ts";
import type { Clock } from "../../base/clock.ts";
import type { Tracer } from "../../base/tracer.ts";
import { checkTablesKnown } from "../../core/control/gate_checks.ts";
import { encodeChanges } from "../../core/store/codec.ts";
import type { MemoryStore } from "../../core/store/memory_store.ts";
import { Transaction } from "../../core/store/transaction.ts";
import type { Change } from "../../model/view.ts";
import { EarlyDecisions } from "./early_decisions.ts";

/**
 * Replicates `data` as one log entry. Resolves with the entry's index once the entry is committed
 * *and applied* here. Rejects with `unavailable`, for example when this node is not the leader, or
 * loses leadership before it learns of the commit.
 */
export interface Proposer {
  propose(data: Uint8Array, signal?: AbortSignal): Promise<number>;
}

/**
 * Once a log entry has this many changes, no further writes are batched into it. SwarmKit's limit
 * is 200. fleet allows twice as many, because most changes come with an audit log record, which
 * counts as a second change.
 */
const MAX_CHANGES_PER_ENTRY = 400;
/**
 * Maximum length of the queue of writers. Further writers are refused, because their callers would
 * give up before their turn came.
 */
const MAX_WAITING = 10_000;

/**
 * Maximum number of trace spans per log entry. Several writers can share an entry. When the entry
 * is proposed, each writer's trace gets a span.
 */
const MAX_TRACES = 16;

/** Turns of the event loop for which a batch may wait for more writers. */
const MAX_TURNS = 4;
/** A batch with this many writers waits for no more: the entry's own cost is small by then. */
const ENOUGH_WRITERS = 64;

interface Waiting {
  readonly run: (tx: Transaction) => unknown;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
  readonly signal: AbortSignal | undefined;
  /** The trace of the caller. */
  readonly trace: string | undefined;
}

/**
 * The only way to change the store. A writer is a function that changes a transaction. Writers run
 * one after the other, and each is atomic. While one log entry is being replicated, later writers
 * queue up and then share the next entry (group commit).
 *
 * Two writers that change the same object never share an entry. Their changes would get the same
 * version number, so a reader could not tell the two states of the object apart.
 */
export class Writer {
  /** The control loops that add their decisions to the entries. */
  readonly early: EarlyDecisions;
  readonly #store: MemoryStore;
  readonly #proposer: Proposer;
  readonly #clock: Clock;
  readonly #tracer: Tracer | undefined;
  readonly #waiting: Waiting[] = [];
  readonly #defer: ((fn: () => void) => void) | undefined;
  #running = false;
  #lastWriters = 0;
  /**
   * Number of writers at the front of the queue that must each get a separate log entry. These
   * writers were queued again because their combined changes were too large for one entry.
   */
  #alone = 0;

  constructor(
    options: {
      store: MemoryStore;
      proposer: Proposer;
      clock: Clock;
      tracer?: Tracer | undefined;
      /** Runs `fn` once the event loop has read its sockets. */
      defer?: (fn: () => void) => void;
    },
  ) {
    this.early = new EarlyDecisions(options.store, options.clock);
    this.#store = options.store;
    this.#proposer = options.proposer;
    this.#clock = options.clock;
    this.#tracer = options.tracer;
    this.#defer = options.defer;
  }

  /**
   * Runs `run` on a transaction and resolves with its result once the changes are committed. If
   * `run` throws, nothing is stored and the promise rejects with the error. `run` must be
   * synchronous, and may be called more than once.
   */
  write<T>(run: (tx: Transaction) => T, signal?: AbortSignal): Promise<T> {
    if (this.#waiting.length >= MAX_WAITING) {
      return Promise.reject(
        new FleetError("unavailable", `${MAX_WAITING} writes are waiting already; try again later`),
      );
    }
    return new Promise<T>((resolve, reject) => {
      this.#waiting.push({
        run,
        resolve: resolve as (value: unknown) => void,
        reject,
        signal,
        trace: this.#tracer?.current(),
      });
      if (!this.#running) {
        this.#running = true;
        void Promise.resolve().then(() => this.#drain());
      }
    });
  }

  /** Whether writes are under way or waiting. */
  get isBusy(): boolean {
    return this.#running;
  }

  async #drain(): Promise<void> {
    try {
      while (this.#waiting.length > 0) {
        if (this.#lastWriters > 1 || this.#waiting.length > 1) await this.#gather();
        await this.#commitBatch();
      }
    } finally {
      this.#running = false;
    }
  }

  /**
   * Lets the event loop answer the last batch's writers and read its sockets, for as long as that
   * brings more writers. An entry costs each manager as much as ten writes in it do.
   */
  async #gather(): Promise<void> {
    const defer = this.#defer;
    if (!defer) return;
    for (let turns = 0, before = 0; turns < MAX_TURNS; turns++) {
      const { length } = this.#waiting;
      if (length === before || length >= ENOUGH_WRITERS) return;
      before = length;
      await new Promise<void>((resolve) => defer(resolve));
    }
  }

  async #commitBatch(): Promise<void> {
    const batch = new Transaction(this.#store, this.#clock.now());
    const done: { waiting: Waiting; value: unknown }[] = [];
    while (this.#waiting.length > 0 && batch.size < MAX_CHANGES_PER_ENTRY) {
      if (this.#alone > 0 && done.length > 0) break;
      const waiting = this.#waiting[0]!;
      if (waiting.signal?.aborted) {
        this.#waiting.shift();
        waiting.reject(waiting.signal.reason);
        continue;
      }
      const tx = new Transaction(batch, batch.nowMs);
      let value: unknown;
      try {
        value = waiting.run(tx);
        checkTablesKnown(tx, batch);
      } catch (error) {
        // The error may be caused by an earlier writer's changes in this batch, which are not
        // committed yet. So leave the failed writer in the queue, and run it again in the next
        // batch.
        if (batch.size > 0) break;
        this.#waiting.shift();
        waiting.reject(error);
        continue;
      }
      if (batch.overlaps(tx)) break;
      this.#waiting.shift();
      batch.absorb(tx);
      done.push({ waiting, value });
    }
    this.#lastWriters = done.length;
    if (done.length === 0) return;
    this.#alone = Math.max(0, this.#alone - 1);
    try {
      const changes = batch.changes();
      const bytes = changes.length > 0 ? this.#encode(changes, done) : undefined;
      if (bytes === "too large together") return;
      const propose = (entry: Uint8Array) => this.#propose(entry, done);
      // While writers wait, the loops' decisions share the next entry with them anyway.
      if (bytes && this.#waiting.length > 0) await propose(bytes);
      else if (bytes) await this.early.propose({ changes, bytes }, batch.nowMs, propose);
      for (const { waiting, value } of done) waiting.resolve(value);
    } catch (error) {
      for (const { waiting } of done) waiting.reject(error);
    }
  }

  #propose(entry: Uint8Array, done: readonly { readonly waiting: Waiting }[]): Promise<unknown> {
    const tracer = this.#tracer;
    return tracer ? this.#proposeTraced(tracer, entry, done) : this.#proposer.propose(entry);
  }

  async #proposeTraced(
    tracer: Tracer,
    entry: Uint8Array,
    done: readonly { readonly waiting: Waiting }[],
  ): Promise<void> {
    const traces = new Set(done.flatMap(({ waiting }) => waiting.trace ?? []));
    const attributes = { "fleet.entry_bytes": entry.length, "fleet.writers": done.length };
    const spans = [...traces].slice(0, MAX_TRACES)
      .map((parent) => tracer.start("raft propose", { parent, attributes }));
    try {
      const index = await this.#proposer.propose(entry);
      for (const span of spans) {
        span.set({ "fleet.log_index": index });
        span.end();
      }
    } catch (error) {
      for (const span of spans) span.end(error);
      throw error;
    }
  }

  /**
   * Encodes the log entry. If the batch is too large for one entry, its writers are queued again,
   * and each gets its own entry.
   */
  #encode(
    changes: readonly Change[],
    done: readonly { waiting: Waiting }[],
  ): Uint8Array | "too large together" {
    try {
      return encodeChanges(changes, this.#store.features);
    } catch (error) {
      if (done.length === 1 || kindOf(error) !== "invalid") throw error;
      this.#waiting.unshift(...done.map(({ waiting }) => waiting));
      this.#alone = done.length;
      return "too large together";
    }
  }
}
