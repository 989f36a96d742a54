/** The dispatcher's way into the store. */
import { Semaphore } from "../../base/semaphore.ts";
import type { Sessions } from "../../core/dispatcher/sessions.ts";
import type { Change, View } from "../../model/view.ts";
import { isLostRace } from "./control_loop.ts";
import { inParts } from "./in_parts.ts";
import type { Writer } from "./writer.ts";
import type { Transaction } from "../../core/store/transaction.ts";

/** Maximum number of changes in one transaction; the same as in SwarmKit. */
export const MAX_CHANGES = 200;
/** Maximum number of the dispatcher's writes in the writer's queue. They fill two log entries. */
const MAX_WRITES = 800;

export class DispatcherWrites {
  /**
   * Limits the number of writes that the agents' sessions have in the writer's queue. After a
   * change of leader, all sessions write at once. Without the limit, they would fill the queue, and
   * the writer would refuse the writes of users and control loops. A session has at most one write
   * that waits for a turn, and no new session is admitted while too many wait.
   */
  readonly #writeLimit = new Semaphore(MAX_WRITES);
  readonly #writer: Writer;
  readonly #sessions: Sessions;
  readonly #signal: () => AbortSignal | undefined;

  /** @param signal is aborted when this manager stops leading */
  constructor(writer: Writer, sessions: Sessions, signal: () => AbortSignal | undefined) {
    this.#writer = writer;
    this.#sessions = sessions;
    this.#signal = signal;
  }

  /** The number of writes that wait for their turn. */
  get waiting(): number {
    return this.#writeLimit.waiting;
  }

  write(run: (tx: Transaction) => void): Promise<void> {
    return this.#writeLimit.run(() => this.#writer.write(run, this.#signal()));
  }

  /**
   * Commits the changes that `decide` returns. `decide` sees the newest state, including writes
   * that are not committed yet. If it saw only committed writes, it could miss a change that an
   * uncommitted write makes necessary.
   */
  commit(decide: (view: View) => readonly Change[]): Promise<void> {
    return this.write((tx) => {
      for (const change of decide(tx)) tx.perform(change);
    });
  }

  /**
   * Commits up to `MAX_CHANGES` of the changes. Returns false if `changes` is empty. Otherwise
   * returns true, and the caller must recompute the remaining changes.
   */
  async commitSome(changes: readonly Change[], signal: AbortSignal): Promise<boolean> {
    if (changes.length === 0) return false;
    const some = changes.slice(0, MAX_CHANGES);
    try {
      await inParts(
        some,
        MAX_CHANGES,
        // Skip nodes that have reconnected in the meantime.
        (part) => this.commit(() => part.filter((change) => !this.#sessions.isBack(change))),
      );
    } catch (error) {
      signal.throwIfAborted();
      if (!isLostRace(error)) throw error;
    }
    return true;
  }
}
