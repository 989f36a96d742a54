/** The pauses between the passes over a node's networks. */
import { type Clock, untilBeat } from "../../base/clock.ts";

/** How often the kernel's state is compared with the desired state. */
const AUDIT_EVERY_MS = 10_000;
/** Pause after a failure. It doubles with each further failure, up to the time between audits. */
const RETRY_MS = 1_000;
/**
 * Delay before rechecking a port that a task will soon release. The delay doubles with each further
 * check, up to the time between audits.
 */
const PORTS_RETRY_MS = 250;

/** The pause after this many failed passes in a row. */
export const retryPauseMs = (failures: number): number =>
  Math.min(RETRY_MS * 2 ** (failures - 1), AUDIT_EVERY_MS);

/** The pause after this many checks of a port that a task is about to release. */
export const portsPauseMs = (checks: number): number => PORTS_RETRY_MS * 2 ** checks;

/** A due audit waits until no networks have changed for this long, because tasks wait for passes. */
const CALM_MS = 2_000;
/** The longest wait of an audit, so that steady changes cannot hide those of other programs. */
const MAX_AUDIT_DELAY_MS = 5_000;
/** How long the rules of an ended task can stay, so that they go in the pass for its successor. */
const LINGER_MS = 200;

/** Says when the passes are due that no task waits for. All times are monotonic. */
export class PassPace {
  readonly #clock: Clock;
  #beatMs = -Infinity;
  #changedMs = -Infinity;
  #lingerEndMs = Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether a change waits for a later pass. */
  get isLingering(): boolean {
    return this.#lingerEndMs < Infinity;
  }

  /** Call this when the managers have changed the networks. */
  changed({ canWait }: { readonly canWait: boolean }): void {
    this.#changedMs = this.#clock.monotonic();
    if (canWait) this.#lingerEndMs = Math.min(this.#lingerEndMs, this.#changedMs + LINGER_MS);
  }

  passBegins(): void {
    this.#lingerEndMs = Infinity;
  }

  /** Call this when an audit begins or is skipped. */
  planAudit(): void {
    this.#beatMs = this.#clock.monotonic() + untilBeat(this.#clock, AUDIT_EVERY_MS);
  }

  untilAuditMs(): number {
    const calmMs = Math.min(this.#changedMs + CALM_MS, this.#beatMs + MAX_AUDIT_DELAY_MS);
    return this.#until(Math.max(this.#beatMs, calmMs));
  }

  /** Infinity if no change waits. */
  untilLingerEndsMs(): number {
    return this.#until(this.#lingerEndMs);
  }

  #until(timeMs: number): number {
    return Math.max(0, timeMs - this.#clock.monotonic());
  }
}
