/**
 * A node's side of reading data at the same moment as other nodes. It reports `ready` and then
 * `frozen`, and after each report waits until all nodes have come as far.
 */

/** How long a node waits for the others at one step. A freeze has its own, shorter limit. */
const MAX_WAIT_MS = 10 * 60_000;

/** Resolves when all nodes have reached the step. */
export type Meet = (step: "ready" | "frozen", signal: AbortSignal) => Promise<void>;

export class Moments {
  /** The function that ends each wait, by moment and step. Only running waits have an entry. */
  readonly #waiting = new Map<string, () => void>();

  /** Takes part in the moment `id`. `report` sends progress to the leader. */
  join(id: string, report: (progress: object) => void): Meet {
    return async (step, caller) => {
      const signal = AbortSignal.any([caller, AbortSignal.timeout(MAX_WAIT_MS)]);
      signal.throwIfAborted();
      const key = `${id} ${step}`;
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      const giveUp = () => reject(signal.reason);
      signal.addEventListener("abort", giveUp, { once: true });
      this.#waiting.set(key, resolve);
      report({ Reached: step });
      try {
        await promise;
      } finally {
        signal.removeEventListener("abort", giveUp);
        this.#waiting.delete(key);
      }
    };
  }

  /**
   * Ends the wait at a step, because all nodes have reached it. A node that has given up ignores
   * this; its own answer tells the leader why.
   */
  pass(id: string, step: string): void {
    this.#waiting.get(`${id} ${step}`)?.();
  }
}
