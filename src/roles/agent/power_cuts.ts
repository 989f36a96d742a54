/**
 * Tells whether this machine has just come back from a power cut. A running agent keeps the id of
 * the boot on the disk, and removes it when it ends on purpose. After a power cut, the old id stays
 * until a leader has heard of it, because the agent may start again first, as for a new address.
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
    if (!this.#hasLostPower) this.#store(bootId());
  }

  noteSession(): void {
    if (this.#firstSessionMs < Infinity) return;
    this.#firstSessionMs = this.#ports.uptimeMs();
    if (this.#hasLostPower) this.#store(this.#ports.bootId());
  }

  noteEnd(): void {
    this.#hasLostPower = false;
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
