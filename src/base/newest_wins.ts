import { FleetError } from "./errors.ts";

/**
 * Runs one operation at a time for each key. A new operation cancels the running one, and waits
 * until it has ended.
 */
export class NewestWins {
  /** Has one entry for each running operation. */
  readonly #running = new Map<
    string,
    { readonly stop: AbortController; readonly over: Promise<void> }
  >();

  isRunning(key: string): boolean {
    return this.#running.has(key);
  }

  /** The signal that `act` receives aborts with `signal`, or when a newer operation arrives. */
  async run<T>(
    key: string,
    signal: AbortSignal,
    act: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    for (let before; (before = this.#running.get(key)) !== undefined;) {
      before.stop.abort(new FleetError("canceled", "another request continues this work"));
      await before.over;
      signal.throwIfAborted();
    }
    const stop = new AbortController();
    const { promise: over, resolve } = Promise.withResolvers<void>();
    this.#running.set(key, { stop, over });
    try {
      return await act(AbortSignal.any([signal, stop.signal]));
    } finally {
      this.#running.delete(key);
      resolve();
    }
  }
}
