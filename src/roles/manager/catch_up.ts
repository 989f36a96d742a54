/**
 * Holds back a new leader's work and writes until its store has applied all entries of earlier
 * terms, so that nothing acts on stale state. A read barrier waits for those entries.
 */
import type { Clock } from "../../base/clock.ts";
import type { RaftRunner } from "./raft_runner.ts";
import { READ_TIMEOUT_MS } from "./read_store.ts";

/** The delay before a failed barrier is tried again. */
const RETRY_MS = 100;

interface Options {
  readonly clock: Clock;
  readonly runner: Pick<RaftRunner, "readBarrier" | "leading">;
  readonly isStopped: () => boolean;
  readonly onReady: () => void;
}

export class CatchUp {
  readonly #options: Options;
  #ready: Promise<void> = Promise.resolve();
  #isReady = true;

  constructor(options: Options) {
    this.#options = options;
  }

  /**
   * The barrier is retried for as long as this manager leads. It can time out even though this
   * manager is still the leader: followers may answer heartbeats but be slow to store the leader's
   * first entry.
   */
  begin(): void {
    const { clock, runner, isStopped, onReady } = this.#options;
    if (isStopped()) return;
    const ready = runner.readBarrier(READ_TIMEOUT_MS);
    this.#ready = ready;
    this.#isReady = false;
    ready.then(() => {
      if (this.#ready === ready) this.#isReady = true;
      onReady();
    }, () => {
      clock.after(RETRY_MS, () => {
        if (runner.leading && this.#ready === ready) this.begin();
      });
    });
  }

  /** Settles with the present barrier. */
  get ready(): Promise<void> {
    return this.#ready;
  }

  /** Runs `act` after the barrier, and at once if the store has caught up. */
  whenReady<T>(act: () => Promise<T>): Promise<T> {
    return this.#isReady ? act() : this.#ready.then(act);
  }
}
