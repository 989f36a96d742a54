/** Keeps the containers of some data quiet from a helper's `hold` to its `release`. */
import { boundAdvanced } from "@/src/adapters/host/progress.ts";

/** Runs `work` while the containers are quiet. It gets another signal only if they are frozen. */
export type Quietly = (
  work: (limit: AbortSignal) => Promise<void>,
  signal: AbortSignal,
) => Promise<void>;

export class Hold {
  /** Tells the freeze's time limit that the work advances. */
  advanced: () => void = () => {};
  /** Resolves when the containers are quiet. */
  readonly begun: Promise<void>;
  /** Resolves to the pause when they run again. Rejects if the data was not of one moment. */
  readonly ended: Promise<number>;
  readonly #released = Promise.withResolvers<void>();

  constructor(quietly: Quietly, signal: AbortSignal) {
    const begun = Promise.withResolvers<void>();
    let frozenAtMs: number | undefined;
    const wait = (limit: AbortSignal) => {
      if (limit !== signal) frozenAtMs = performance.now();
      this.advanced = boundAdvanced();
      limit.throwIfAborted();
      limit.addEventListener("abort", () => this.#released.reject(limit.reason), { once: true });
      begun.resolve();
      return this.#released.promise;
    };
    this.ended = quietly(wait, signal)
      .then(() => frozenAtMs === undefined ? 0 : Math.round(performance.now() - frozenAtMs));
    this.begun = Promise.race([begun.promise, this.ended.then(() => {})]);
  }

  release(): Promise<number> {
    this.#released.resolve();
    return this.ended;
  }
}
