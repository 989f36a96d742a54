/**
 * Tells whether this machine has just come back from a power cut. A running agent keeps the id of
 * the boot on the disk, and removes it when it ends on purpose. After a power cut, the old id stays
 * until a leader has heard of it, because the agent may start again first, as for a new address.
 */
import type { Clock } from "../../base/clock.ts";
import { OUTAGE_MS } from "../../model/data/planned_stop.ts";
import type { LeasePorts } from "./lease_ports.ts";

/** A node that has had a leader for this long may have seen a later outage with its power on. */
const RECENT_MS = 5 * 60_000;

export class PowerCuts {
  readonly #ports: LeasePorts;
  readonly #clock: Clock;
  #hasLostPower = false;
  /** The boot's id that this agent has last stored. */
  #stored: string | undefined;
  #hasEnded = false;
  /** Cancels the wait that has begun with the end of the last session. */
  #cancelWait: (() => void) | undefined;
  /** The uptime at this agent's first session. */
  #firstSessionMs = Infinity;

  constructor(ports: LeasePorts, clock: Clock) {
    this.#ports = ports;
    this.#clock = clock;
  }

  get isRecent(): boolean {
    return this.#hasLostPower && this.#ports.uptimeMs() - this.#firstSessionMs < RECENT_MS;
  }

  noteStart(): void {
    const { storage, bootId } = this.#ports;
    const stored = storage.read("boot");
    this.#hasLostPower = stored !== undefined && stored !== bootId();
    if (!this.#hasLostPower) this.#store(bootId());
  }

  noteSession(): void {
    this.close();
    this.#firstSessionMs = Math.min(this.#firstSessionMs, this.#ports.uptimeMs());
    if (!this.#hasEnded && this.#stored === undefined) this.#store(this.#ports.bootId());
  }

  /**
   * A machine that outlasts its leader can renew the lease of a node that then shuts down unheard.
   * So a later power cut does not count, until the machine has had a leader again.
   */
  noteSessionEnd(): void {
    if (this.#firstSessionMs === Infinity) return;
    this.#cancelWait ??= this.#clock.after(OUTAGE_MS, () => this.#store(undefined));
  }

  noteEnd(): void {
    this.#hasLostPower = false;
    this.#hasEnded = true;
    this.#store(undefined);
  }

  close(): void {
    this.#cancelWait?.();
    this.#cancelWait = undefined;
  }

  #store(bootId: string | undefined): void {
    try {
      this.#ports.storage.write("boot", bootId);
      this.#stored = bootId;
    } catch {
      // A full disk must not stop the agent. Without the record, apps wait for a person.
    }
  }
}
