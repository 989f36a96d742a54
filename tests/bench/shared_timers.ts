import type { Clock } from "@/src/base/clock.ts";

/** Timers that are due within the same slot of this length fire together, at the slot's end. */
const SLOT_MS = 10;

interface Slot {
  readonly cancel: () => void;
  readonly due: Set<() => void>;
}

/**
 * Lets timers that are due at nearly the same time share one `setTimeout`. Thousands of
 * simulated links in one process would otherwise measure the timers of the runtime.
 */
export class SharedTimers {
  /** Has at most one slot for each waiting timer. */
  readonly #slots = new Map<number, Slot>();
  readonly #clock: Clock;

  /** `clock` provides the one timer of each slot. */
  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `fn` once after `ms`, up to a slot late. Returns a function that cancels it. */
  after(ms: number, fn: () => void): () => void {
    const now = this.#clock.monotonic();
    // Beats fall on the border of two slots. The extra millisecond puts them all in the same one.
    const at = (Math.floor((now + ms + 1) / SLOT_MS) + 1) * SLOT_MS;
    const slot = this.#slots.get(at) ?? this.#open(at, now);
    // The wrapper keeps two timers with the same function apart.
    const call = () => fn();
    slot.due.add(call);
    return () => {
      if (!slot.due.delete(call) || slot.due.size > 0) return;
      slot.cancel();
      if (this.#slots.get(at) === slot) this.#slots.delete(at);
    };
  }

  #open(at: number, now: number): Slot {
    const due = new Set<() => void>();
    const cancel = this.#clock.after(Math.ceil(at - now), () => {
      this.#slots.delete(at);
      for (const call of due) {
        try {
          call();
        } catch (error) {
          // Report the error as that of a timer of its own, and still run the other timers.
          reportError(error);
        }
      }
    });
    const slot = { cancel, due };
    this.#slots.set(at, slot);
    return slot;
  }
}
