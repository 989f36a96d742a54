import type { Clock } from "@/src/base/clock.ts";
import { RaftTicker, type Ticking } from "@/src/roles/manager/raft_ticker.ts";

interface Process {
  readonly tickMs: number;
  /** False while the process hangs. */
  readonly responsive: boolean;
}

/**
 * The manager role's ticker in a simulated process. No tick is delivered while the process hangs.
 */
export class SimTicker {
  readonly #process: Process;
  readonly #ticker: RaftTicker;
  /** The callback of a timer that fell due while the process hung. */
  #overdue: (() => void) | undefined;

  constructor(time: Clock, node: Ticking, process: Process, onTick: () => void) {
    this.#process = process;
    // Virtual time stands still during a callback, so a rounding error could make a timer fire just
    // before its tick for ever. The ticker therefore only gets whole milliseconds.
    const clock: Clock = {
      now: () => time.now(),
      monotonic: () => Math.floor(time.monotonic()),
      after: (ms, run) =>
        time.after(ms, () => {
          if (process.responsive) run();
          else this.#overdue = run;
        }),
    };
    this.#ticker = new RaftTicker({ clock, node, tickMs: Math.round(process.tickMs), onTick });
  }

  catchUp(): void {
    if (this.#process.responsive) this.#ticker.catchUp();
  }

  plan(): void {
    if (this.#process.responsive) this.#ticker.plan();
  }

  /** Call when the process continues after a hang. */
  resume(): void {
    const run = this.#overdue;
    this.#overdue = undefined;
    run?.();
  }

  stop(): void {
    this.#ticker.stop();
  }
}
