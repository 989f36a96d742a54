import type { Clock } from "../../base/clock.ts";
import { FleetError } from "../../base/errors.ts";

/** A read that waits until the entry at `index` is applied. */
interface AppliedWaiter {
  readonly index: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** Maximum number of read requests in flight. */
const MAX_READS = 4_096;
/**
 * How long a linearizable read waits for missing log entries after the leader has reported its
 * commit index. This is longer than the timeout for the leader's response, because a manager that
 * has just joined needs several seconds to get its first snapshot.
 */
const ENTRIES_TIMEOUT_MS = 10_000;

/**
 * The linearizable reads in progress on one member. A read waits twice: for the leader to confirm
 * its commit index (the read index), and then for this member to apply the entry at that index.
 */
export class ReadBarriers {
  readonly #clock: Clock;
  readonly #prefix: string;
  /**
   * The reads that are waiting for their read index. The key is the read's context, a string that
   * identifies the request in raft.
   */
  readonly #reads = new Map<
    string,
    { resolve(index: number, applied: number): void; reject(error: unknown): void }
  >();
  readonly #appliedWaiters = new Set<AppliedWaiter>();
  #count = 0;

  /**
   * `prefix` is the start of each read's context string. It must be different each time this
   * member's process starts.
   */
  constructor(clock: Clock, prefix: string) {
    this.#clock = clock;
    this.#prefix = prefix;
  }

  /**
   * Starts a read, and resolves once its read index is applied. `ask` requests the index from raft.
   * @throws FleetError unavailable if too many reads wait, if the read index does not arrive within
   * `timeoutMs`, or if the entries do not arrive in time; any error of `ask`
   */
  wait(timeoutMs: number, ask: (context: string) => void): Promise<void> {
    if (this.#reads.size + this.#appliedWaiters.size >= MAX_READS) {
      return Promise.reject(new FleetError("unavailable", "too many reads are waiting; try again"));
    }
    const context = `${this.#prefix}/${++this.#count}`;
    return new Promise<void>((resolve, reject) => {
      const cancel = this.#clock.after(timeoutMs, () => {
        this.#reads.delete(context);
        reject(
          new FleetError(
            "unavailable",
            "the managers do not answer: no majority confirms the leader",
          ),
        );
      });
      this.#reads.set(context, {
        resolve: (index, applied) => {
          cancel();
          if (applied >= index) resolve();
          else this.#whenApplied(index, resolve, reject);
        },
        reject: (error) => {
          cancel();
          reject(error);
        },
      });
      try {
        ask(context);
      } catch (error) {
        cancel();
        this.#reads.delete(context);
        reject(error);
      }
    });
  }

  /**
   * Called when raft reports the read index of the read identified by `context`. `applied` is the
   * last index that this member has applied.
   */
  confirm(context: string, index: number, applied: number): void {
    this.#reads.get(context)?.resolve(index, applied);
    this.#reads.delete(context);
  }

  /** Resolves the confirmed reads whose read index is at most `applied`. */
  settle(applied: number): void {
    for (const waiter of this.#appliedWaiters) {
      if (waiter.index > applied) continue;
      this.#appliedWaiters.delete(waiter);
      waiter.resolve();
    }
  }

  failAll(error: unknown): void {
    for (const read of [...this.#reads.values(), ...this.#appliedWaiters]) read.reject(error);
    this.#reads.clear();
    this.#appliedWaiters.clear();
  }

  #whenApplied(index: number, resolve: () => void, reject: (error: unknown) => void): void {
    const cancel = this.#clock.after(ENTRIES_TIMEOUT_MS, () => {
      this.#appliedWaiters.delete(waiter);
      reject(new FleetError("unavailable", "this manager has not received the newest changes"));
    });
    const waiter: AppliedWaiter = {
      index,
      resolve: () => {
        cancel();
        resolve();
      },
      reject: (error) => {
        cancel();
        reject(error);
      },
    };
    this.#appliedWaiters.add(waiter);
  }
}
