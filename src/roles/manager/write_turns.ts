/**
 * Limits the number of writes that the agents' sessions have in the writer's queue. After a change
 * of leader, all sessions write at once. Without the limit, they would fill the queue, and the
 * writer would refuse the writes of users and control loops.
 */
export class WriteTurns {
  #free: number;
  /**
   * The writes that wait for a turn, oldest first. A session has at most one, and the dispatcher
   * admits no new session while too many wait.
   */
  readonly #waiting: (() => void)[] = [];

  constructor(max: number) {
    this.#free = max;
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  /** Calls `write` once fewer than the maximum are under way. Writes start in the order of calls. */
  async run(write: () => Promise<void>): Promise<void> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      await write();
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#free++;
    }
  }
}
