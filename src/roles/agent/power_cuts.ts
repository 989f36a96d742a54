/**
 * Tells whether this machine has just come back from a power cut. A running agent keeps the id of
 * the boot on the disk, and removes it when it ends on purpose.
 */
import type { LeasePorts } from "./lease_ports.ts";

/** A node that has had a leader for this long may have seen a later outage with its power on. */
const RECENT_MS = 5 * 60_000;

export class PowerCuts {
  readonly #ports: LeasePorts;
  #hasLostPower = false;
  /** The uptime at this agent's first session. */
  #firstSessionMs = Infinity;

  constructor(ports: LeasePorts) {
    this.#ports = ports;
  }

  get isRecent(): boolean {
    return this.#hasLostPower && this.#ports.uptimeMs() - this.#firstSessionMs < RECENT_MS;
  }

  noteStart(): void {
    const { storage, bootId } = this.#ports;
    const stored = storage.read("boot");
    this.#hasLostPower = stored !== undefined && stored !== bootId();
    this.#store(bootId());
  }

  noteSession(): void {
    this.#firstSessionMs = Math.min(this.#firstSessionMs, this.#ports.uptimeMs());
  }

  noteEnd(): void {
    this.#store(undefined);
  }

  #store(bootId: string | undefined): void {
    try {
      this.#ports.storage.write("boot", bootId);
    } catch {
      // A full disk must not stop the agent. Without the record, apps wait for a person.
    }
  }
}
