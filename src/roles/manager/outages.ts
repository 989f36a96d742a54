/**
 * Tells a new leader whether the cluster comes back from an outage of its managers, or has only had
 * an election. A node can shut down unheard only during an outage.
 */
import type { Clock } from "../../base/clock.ts";
import { OUTAGE_MS } from "../../model/data/planned_stop.ts";

/** A leader that is lost sooner may not have stored what follows from an outage, so it ends none. */
const STEADY_LEAD_MS = 5_000;

/** One manager's view of the time without a leader. All times are monotonic. */
export class Outages {
  readonly #clock: Clock;
  /** When this manager last knew a steady leader. It knows nothing of the time before its start. */
  #lastLedMs = -Infinity;
  /** Since when the present leader is known; undefined without a leader. */
  #leaderSinceMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call this at each change of the leader, also when it is lost. */
  noteChange({ hasLeader }: { readonly hasLeader: boolean }): void {
    const nowMs = this.#clock.monotonic();
    const ledMs = nowMs - (this.#leaderSinceMs ?? nowMs);
    if (ledMs >= STEADY_LEAD_MS) this.#lastLedMs = nowMs;
    this.#leaderSinceMs = hasLeader ? nowMs : undefined;
  }

  /** Whether the present leader was elected after an outage. */
  get followsOutage(): boolean {
    const electedMs = this.#leaderSinceMs ?? this.#clock.monotonic();
    return electedMs - this.#lastLedMs > OUTAGE_MS;
  }
}
