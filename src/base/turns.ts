/** Limits how much work is under way at once. The rest waits in order of arrival. */
export class Turns {
  #free: number;
  /** Oldest first. The owner bounds this queue, by refusing work while too much is waiting. */
  readonly #waiting: (() => void)[] = [];

  constructor(max: number) {
    this.#free = max;
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  /** Calls `work` once fewer than the maximum are under way. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#free++;
    }
  }
}
