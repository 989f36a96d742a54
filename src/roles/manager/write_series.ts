import type { Clock } from "../../base/clock.ts";

/**
 * Entries that follow each other this closely form a series. Managers with slow disks or far apart
 * never get there, because an entry is only proposed once the one before is committed.
 */
export const CLOSE_MS = 20;
/**
 * How often all followers are brought up to date during a series. If a follower of the majority
 * stalls, this is the longest that a write waits before another follower gets it.
 */
export const CATCH_UP_MS = 50;

/**
 * Decides when the leader spares followers (`RaftNode.setSparing`). In a fast series of writes,
 * processor time is the limit, and each append costs a follower as much as ten small entries in it.
 * So only the fastest majority gets each entry at once, and the others get many entries together.
 */
export class WriteSeries {
  readonly #clock: Clock;
  readonly #setSparing: (isOn: boolean) => void;
  #proposedAt = -Infinity;
  #cancel: (() => void) | undefined;

  constructor(clock: Clock, setSparing: (isOn: boolean) => void) {
    this.#clock = clock;
    this.#setSparing = setSparing;
  }

  /** Call this for each entry that the leader proposes. */
  proposed(): void {
    const now = this.#clock.monotonic();
    const isClose = now - this.#proposedAt < CLOSE_MS;
    this.#proposedAt = now;
    if (!isClose || this.#cancel) return;
    this.#setSparing(true);
    this.#cancel = this.#clock.after(CATCH_UP_MS, () => {
      this.#cancel = undefined;
      this.#setSparing(false);
    });
  }

  stop(): void {
    this.#cancel?.();
  }
}
