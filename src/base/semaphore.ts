/** Limits how much work is under way at once. The rest waits in order of arrival. */
export class Semaphore {
  #free: number;
  readonly #holdMs: number | undefined;
  /** Oldest first. The owner bounds this queue, by its callers or by refusing further work. */
  readonly #waiting: (() => void)[] = [];
  /** The same for the work that goes ahead of the rest. */
  readonly #urgent: (() => void)[] = [];

  /**
   * @param holdMs work that takes more real time no longer counts towards `max`, so that it cannot
   * block the rest
   */
  constructor(max: number, { holdMs }: { readonly holdMs?: number } = {}) {
    this.#free = max;
    this.#holdMs = holdMs;
  }

  get waiting(): number {
    return this.#urgent.length + this.#waiting.length;
  }

  /** Calls `work` once fewer than the maximum are under way, and settles like it. */
  async run<T>(work: () => Promise<T>, { isUrgent = false } = {}): Promise<T> {
    const queue = isUrgent ? this.#urgent : this.#waiting;
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => queue.push(resolve));
    let isHeld = true;
    const release = (): void => {
      if (!isHeld) return;
      isHeld = false;
      const next = this.#urgent.shift() ?? this.#waiting.shift();
      if (next) next();
      else this.#free++;
    };
    const timer = this.#holdMs === undefined ? undefined : setTimeout(release, this.#holdMs);
    try {
      return await work();
    } finally {
      clearTimeout(timer);
      release();
    }
  }
}
