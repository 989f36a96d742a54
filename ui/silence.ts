/**
 * A watchdog that calls `onSilent` when `maxMs` pass without a call to `heard`. The `heard` method
 * only records the time and does not reset the timer. It can be called dozens of times per second,
 * and resetting a timer costs more than parsing a typical message.
 */
export class SilenceTimer {
  #heardAt = performance.now();
  #timer: ReturnType<typeof setTimeout>;

  constructor(readonly maxMs: number, readonly onSilent: () => void) {
    this.#timer = setTimeout(this.#check, maxMs);
  }

  heard(): void {
    this.#heardAt = performance.now();
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  readonly #check = () => {
    const restMs = this.#heardAt + this.maxMs - performance.now();
    if (restMs > 0) this.#timer = setTimeout(this.#check, restMs);
    else this.onSilent();
  };
}
