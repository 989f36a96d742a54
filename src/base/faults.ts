import type { Clock } from "./clock.ts";
import { messageOf } from "./errors.ts";
import { FAULT_KINDS, type FaultKind } from "./fault_kinds.ts";

const MAX_REASON = 300;

interface Fault {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly untilMs: number;
  readonly reason: string;
}

/**
 * Failures of this process that a person must act on, and that no stored object records. The node's
 * description carries them into the list of problems. Each kind has at most one entry.
 */
export class Faults {
  readonly #clock: Clock;
  readonly #known = new Map<FaultKind, Fault>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Call this at every failed attempt. Viewers see `error`, so omit it if it can quote a spec. For
   * slow work, pass the attempt's duration, so that the fault lasts until the next attempt has failed.
   */
  note(kind: FaultKind, error: unknown = "", attemptMs = 0): void {
    const nowMs = this.#clock.monotonic();
    // The first reason stays, because each new description is a write to the cluster's log.
    const fault = this.#current(kind) ??
      { firstMs: nowMs, untilMs: nowMs, reason: messageOf(error).slice(0, MAX_REASON) };
    const untilMs = Math.max(fault.untilMs, nowMs + attemptMs + FAULT_KINDS[kind].forMs);
    this.#known.set(kind, { ...fault, lastMs: nowMs, untilMs });
  }

  end(kind: FaultKind): void {
    this.#known.delete(kind);
  }

  /** The reason of each fault to list, by kind. */
  listed(): Record<string, string> {
    return Object.fromEntries(
      [...this.#known.keys()].sort().flatMap((kind) => {
        const fault = this.#current(kind);
        const isDue = fault && fault.lastMs - fault.firstMs >= FAULT_KINDS[kind].afterMs;
        return isDue ? [[kind, fault.reason]] : [];
      }),
    );
  }

  #current(kind: FaultKind): Fault | undefined {
    const fault = this.#known.get(kind);
    return fault && this.#clock.monotonic() < fault.untilMs ? fault : undefined;
  }
}
