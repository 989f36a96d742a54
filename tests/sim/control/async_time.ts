import { setImmediate } from "node:timers";
import { VirtualTime } from "../virtual_time.ts";

/** The virtual time at which every run begins, in milliseconds since 1970. */
const EPOCH_MS = Date.UTC(2026, 0, 1);

/**
 * Virtual time for async code. After running the events of each millisecond, the clock waits for
 * all pending promise callbacks to run. Event times are whole milliseconds, so that many events
 * share one wait.
 */
export class AsyncTime extends VirtualTime {
  override now(): number {
    return EPOCH_MS + super.now();
  }

  override after(ms: number, run: () => void): () => void {
    return super.after(Math.ceil(ms), run);
  }

  /** Advances the clock by `ms`. Stops early if `stop` returns true. */
  async pass(ms: number, stop: () => boolean = () => false): Promise<void> {
    const end = this.monotonic() + ms;
    await settle();
    while (!stop()) {
      const next = this.nextAt();
      if (next > end) break;
      this.runUntil(next);
      await settle();
    }
    if (!stop()) this.runUntil(end);
  }
}

/** Waits for one turn of the event loop, after which all due promise reactions have run. */
function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
