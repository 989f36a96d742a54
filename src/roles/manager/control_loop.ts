import { Rest, sleep } from "../../base/clock.ts";
import { FleetError, kindOf, messageOf } from "../../base/errors.ts";
import type { TableName } from "../../model/objects.ts";
import type { Applied, Change, View } from "../../model/view.ts";
import { inParts } from "./in_parts.ts";
import { LoopPace } from "./loop_pace.ts";
import { commitTraced } from "./traced_changes.ts";
import type { MeasuredRuntime } from "../runtime.ts";

/**
 * The logic of a control loop: computes the changes that the store needs for a key. A key usually
 * names an object, such as a service. The loop commits the changes.
 */
export interface Reconciler {
  readonly name: string;
  /**
   * Returns all keys. Called when this manager becomes leader, and periodically to recheck every
   * key.
   */
  allKeys(view: View): Iterable<string>;
  /** The tables whose changes can affect a key; all tables if absent. */
  readonly tables?: readonly TableName[];
  /**
   * The keys that a change affects. Called once for every change of `tables`, in log order.
   */
  keysOf(change: Applied, view: View): Iterable<string>;
  /** Whether the loop also decides on an entry before it is proposed, to share that entry. */
  readonly decidesEarly?: boolean;
  /**
   * Required to decide early if `keysOf` remembers the changes: whether `keysOf` forgets this
   * change again when it gets the opposite one.
   */
  canTakeBack?(change: Applied): boolean;
  /** Computes the changes for one key. Return `wakeAtMs` to be called again at that time. */
  reconcile(
    view: View,
    key: string,
    nowMs: number,
  ): { readonly changes: readonly Change[]; readonly wakeAtMs?: number };
}

/** A view of the store that reports every change. */
export interface WatchedView extends View {
  /**
   * Calls `listener` after every applied entry, or only after those that change one of `tables`.
   * The returned function unsubscribes.
   */
  onApply(
    listener: (changes: readonly Applied[]) => void,
    tables?: readonly TableName[],
  ): () => void;
}

/** What a loop has decided about an entry before it is proposed. */
export interface EarlyDecision {
  /** The keys that the entry affects. */
  readonly keys: ReadonlySet<string>;
  /** The loop's changes that the entry has. */
  readonly changes: readonly Change[];
  /** What the reconciler has thrown. */
  readonly failure?: { readonly error: unknown };
}

/** A control loop, as the writer sees it. */
export interface EarlyLoop {
  readonly reconciler: Reconciler;
  /** Whether every decision of the loop is in the store. */
  isIdle(): boolean;
  /** Whether the last decision about this key took long. */
  isSlow(key: string): boolean;
  /** Makes the loop wait until `stored` settles, and then decide about these keys again. */
  hold(decision: EarlyDecision, stored: Promise<unknown>): void;
}

export interface ControlLoopOptions extends MeasuredRuntime {
  readonly reconciler: Reconciler;
  readonly store: WatchedView;
  /** Adds a loop to the early decisions of the writer behind `commit`, and returns its removal. */
  readonly early?: { add(loop: EarlyLoop): () => void };
  /**
   * Commits the changes, all or none, and resolves once they are applied here. Rejects with
   * `out-of-sequence`, `not-found` or `conflict` when another writer was faster, and with
   * `unavailable` when this node no longer leads. Calls `check` first, on the state that it changes.
   */
  readonly commit: (
    changes: readonly Change[],
    check: (view: View) => void,
    signal: AbortSignal,
  ) => Promise<unknown>;
}

/** Maximum number of changes in one transaction; the same as in SwarmKit. */
const MAX_CHANGES = 200;
/**
 * The loop rechecks all keys after it has been idle for this long, so a missed change is only
 * delayed, not lost.
 */
const FULL_PASS_MS = 60_000;
/**
 * After this many conflicts in a row, a warning says that other writers keep changing the same
 * objects.
 */
const MANY_REFUSALS = 20;

/**
 * Whether a change was refused because a concurrent write came first. The caller should then
 * recompute its changes from the current state.
 */
export function isLostRace(error: unknown): boolean {
  return ["out-of-sequence", "not-found", "conflict"].includes(kindOf(error));
}

/**
 * Drives one control loop: collects the keys that changed, passes them to the reconciler, and
 * commits the reconciler's changes. A key is reconciled again after a conflict, or at the time
 * (`wakeAtMs`) that the reconciler returned for that key. The function never returns: it throws the
 * abort reason, or an error that the loop cannot handle.
 */
export async function runControlLoop(
  options: ControlLoopOptions,
  signal: AbortSignal,
): Promise<void> {
  const loop = new ControlLoop(options, signal);
  try {
    await loop.run();
  } finally {
    loop.close();
  }
}

/**
 * An update has the version that it is based on, but a removal has none. The returned function
 * refuses to remove an object that has changed since `read`.
 */
function removalCheck(
  read: View,
  changes: readonly Change[],
): (now: View, part: readonly Change[]) => void {
  const versionIn = (view: View, change: Change): number | undefined =>
    change.op === "remove" ? view.get(change.table, change.id)?.Version.Index : undefined;
  const versions = new Map(changes.map((change) => [change, versionIn(read, change)]));
  return (now, part) => {
    if (part.every((change) => versionIn(now, change) === versions.get(change))) return;
    throw new FleetError("out-of-sequence", "an object has changed since its removal was decided");
  };
}

class ControlLoop {
  readonly #options: ControlLoopOptions;
  readonly #signal: AbortSignal;
  readonly #dirty = new Set<string>();
  readonly #deadlines = new Map<string, number>();
  readonly #pace = new LoopPace();
  readonly #unsubscribe: () => void;
  readonly #leaveEarly: (() => void) | undefined;
  readonly #onAbort = () => this.#idle.wake();
  readonly #idle = new Rest();
  /** Pending while an entry with early decisions of this loop is on its way to the store. */
  #held: Promise<void> | undefined;
  #earlyFailure: EarlyDecision["failure"];
  #isInPass = false;
  #passBeganMs = 0;
  #refusals = 0;

  constructor(options: ControlLoopOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
    const { reconciler, store } = options;
    const { tables } = reconciler;
    this.#unsubscribe = store.onApply((changes) => {
      for (const change of changes) {
        if (tables?.includes(change.table) ?? true) this.#mark(reconciler.keysOf(change, store));
      }
    }, tables);
    this.#mark(reconciler.allKeys(store));
    const early = reconciler.decidesEarly ? options.early : undefined;
    this.#leaveEarly = early?.add({
      reconciler,
      isIdle: () => !this.#isInPass && !this.#earlyFailure && !signal.aborted,
      isSlow: (key) => this.#pace.tookLong(key),
      hold: (decision, stored) => this.#hold(decision, stored),
    });
    signal.addEventListener("abort", this.#onAbort, { once: true });
  }

  close(): void {
    this.#unsubscribe();
    this.#leaveEarly?.();
    this.#signal.removeEventListener("abort", this.#onAbort);
  }

  async run(): Promise<void> {
    const { clock, meter, reconciler } = this.#options;
    for (;;) {
      this.#signal.throwIfAborted();
      if (this.#dirty.size === 0) await this.#rest();
      else await this.#pause();
      // The store lacks the early decisions, so a pass would make them a second time.
      while (this.#held) await this.#held;
      this.#signal.throwIfAborted();
      if (this.#earlyFailure) throw this.#earlyFailure.error;
      const keys = this.#takeKeys();
      const started = clock.monotonic();
      this.#passBeganMs = clock.now();
      this.#isInPass = true;
      await this.#decide(keys);
      this.#isInPass = false;
      const ended = clock.monotonic();
      this.#pace.passed(started, ended);
      const labels = { loop: reconciler.name };
      meter?.observe("control_loop_seconds", (ended - started) / 1000, labels);
      meter?.observe("control_loop_queue_depth", keys.length, labels);
    }
  }

  #hold({ keys, changes, failure }: EarlyDecision, stored: Promise<unknown>): void {
    const { clock, reconciler, tracer } = this.#options;
    const decided = { changes, beganMs: clock.now() };
    const traced = tracer ? commitTraced(tracer, reconciler.name, decided, () => stored) : stored;
    // The writers of the entry learn of its failure. The next pass finds the keys' deadlines.
    const release = () => {
      if (this.#held === held) this.#held = undefined;
      this.#mark(keys);
      if (failure) this.#idle.wake();
    };
    const held = traced.then(release, release);
    this.#held = held;
    this.#earlyFailure = failure;
  }

  #mark(keys: Iterable<string>): void {
    const before = this.#dirty.size;
    for (const key of keys) this.#dirty.add(key);
    if (this.#dirty.size > before) this.#idle.wake();
  }

  /**
   * Sleeps until the store changes, a key's deadline arrives, or it is time for the periodic
   * recheck of all keys.
   */
  async #rest(): Promise<void> {
    const { clock, reconciler, store } = this.#options;
    const fullPassAt = clock.now() + FULL_PASS_MS;
    let next = fullPassAt;
    for (const at of this.#deadlines.values()) next = Math.min(next, at);
    if (!this.#signal.aborted) await this.#idle.take(clock, Math.max(0, next - clock.now()));
    if (clock.now() >= fullPassAt) this.#mark(reconciler.allKeys(store));
    if (this.#dirty.size > 0) await this.#pause();
  }

  /**
   * Waits briefly between passes, so that further changes can be batched and the loop does not
   * monopolise the CPU. The wait cannot be cancelled.
   */
  async #pause(): Promise<void> {
    const { clock } = this.#options;
    const pauseMs = this.#pace.pauseMs(clock.monotonic());
    if (pauseMs > 0) await sleep(clock, pauseMs);
  }

  /**
   * Returns the keys that have changed or whose deadline has arrived. A key that is slow to
   * reconcile is deferred until its cooldown ends (see {@link LoopPace}).
   */
  #takeKeys(): string[] {
    const { clock } = this.#options;
    const [now, monotonic] = [clock.now(), clock.monotonic()];
    for (const [key, at] of this.#deadlines) {
      if (at > now) continue;
      this.#deadlines.delete(key);
      this.#dirty.add(key);
    }
    const keys: string[] = [];
    for (const key of this.#dirty) {
      const waitMs = this.#pace.waitMs(key, monotonic);
      if (waitMs > 0) this.#deadlines.set(key, now + waitMs);
      else keys.push(key);
    }
    this.#dirty.clear();
    return keys;
  }

  /** Reconciles the keys and commits the changes. */
  async #decide(keys: readonly string[]): Promise<void> {
    const { reconciler, store, clock } = this.#options;
    let batch: Change[] = [];
    let batchKeys: string[] = [];
    for (const key of keys) {
      const beganMs = clock.monotonic();
      const { changes, wakeAtMs } = reconciler.reconcile(store, key, clock.now());
      this.#pace.decided(key, clock.monotonic() - beganMs);
      if (wakeAtMs === undefined) this.#deadlines.delete(key);
      else this.#deadlines.set(key, wakeAtMs);
      if (changes.length === 0) continue;
      batch = batch.concat(changes);
      batchKeys.push(key);
      if (batch.length < MAX_CHANGES) continue;
      await this.#store(batch, batchKeys);
      batch = [];
      batchKeys = [];
    }
    if (batch.length > 0) await this.#store(batch, batchKeys);
  }

  async #store(changes: readonly Change[], keys: readonly string[]): Promise<void> {
    const { reconciler, commit, logger, tracer } = this.#options;
    // No pause lies between the decisions and this line, so the store is as they have read it.
    const check = removalCheck(this.#options.store, changes);
    const store = () =>
      inParts(
        changes,
        MAX_CHANGES,
        (part) => commit(part, (view) => check(view, part), this.#signal),
      );
    try {
      if (tracer) {
        const beganMs = this.#passBeganMs;
        await commitTraced(tracer, reconciler.name, { changes, beganMs }, store);
      } else await store();
      this.#refusals = 0;
    } catch (error) {
      this.#signal.throwIfAborted();
      if (!isLostRace(error)) {
        logger.log("error", "a decision could not be stored", {
          loop: reconciler.name,
          error: messageOf(error),
        });
        throw error;
      }
      // Another writer changed one of the objects first: decide again on their current state.
      this.#mark(keys);
      if (++this.#refusals % MANY_REFUSALS === 0) {
        logger.log("warn", "decisions are overtaken by other writers again and again", {
          loop: reconciler.name,
          error: messageOf(error),
        });
      }
    }
  }
}
