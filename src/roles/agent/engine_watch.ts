import { type Clock, Sleeper, untilBeat } from "../../base/clock.ts";
import { FleetError, withCause } from "../../base/errors.ts";

const PING_EVERY_MS = 5_000;
/** Timeout of a ping; after it, the engine is considered unreachable. */
const PING_TIMEOUT_MS = 5_000;
/**
 * How long the engine may be unreachable before the agent ends its session with the managers. A
 * restart or an upgrade of the engine only takes seconds.
 */
const MAX_ABSENCE_MS = 15_000;

/** Watches whether the engine answers, so that a node without an engine gets no new tasks. */
export class EngineWatch {
  readonly #engine: { ping(signal: AbortSignal): Promise<void> };
  readonly #clock: Clock;
  /** Aborts the latest ping. */
  #limit: AbortController | undefined;

  constructor(engine: { ping(signal: AbortSignal): Promise<void> }, clock: Clock) {
    this.#engine = engine;
    this.#clock = clock;
  }

  /**
   * Resolves once the engine has been unreachable for too long. A frozen engine still takes
   * requests, and its containers run on.
   * @throws the signal's reason
   */
  async untilGone(signal: AbortSignal): Promise<{ isFrozen: boolean; error: FleetError }> {
    let seenAt = this.#clock.monotonic();
    const sleeper = new Sleeper(this.#clock, signal);
    signal.addEventListener("abort", () => this.#limit?.abort(signal.reason), { once: true });
    for (;;) {
      await sleeper.sleep(untilBeat(this.#clock, PING_EVERY_MS));
      try {
        await this.#ping(signal);
        seenAt = this.#clock.monotonic();
      } catch (error) {
        signal.throwIfAborted();
        if (this.#clock.monotonic() - seenAt < MAX_ABSENCE_MS) continue;
        const sentence = withCause("session ended", error);
        return {
          isFrozen: this.#limit?.signal.aborted === true,
          error: new FleetError("unavailable", sentence, { cause: error }),
        };
      }
    }
  }

  async #ping(signal: AbortSignal): Promise<void> {
    const limit = this.#limit = new AbortController();
    const cancel = this.#clock.after(
      PING_TIMEOUT_MS,
      () => limit.abort(new FleetError("unavailable", "the Docker Engine hangs")),
    );
    try {
      signal.throwIfAborted();
      await this.#engine.ping(limit.signal);
    } finally {
      cancel();
    }
  }
}
