import type { Heard, Holder } from "./arp.ts";

/** The kernel removes an address that the agent has not renewed for this long. */
export const LIFETIME_S = 10;

/** One floating address on one network card. `lan_card.adapters.ts` implements it. */
export interface Lan {
  readonly mac: string;
  /** Whether the card had the address when it was opened, from an earlier agent. */
  readonly wasHeld: boolean;
  /** What other machines have sent since the last call. @throws FleetError without a link */
  receive(): Heard[];
  probe(toMac?: string): void;
  claim(fitness: number): void;
  /** Tells all nodes that this node has just heard the holder. */
  vouch(holder: Holder): void;
  /** Gives the card the address for {@link LIFETIME_S}. @throws FleetError */
  hold(): void;
  release(): void;
  /** @throws FleetError if the card is no longer the one for the address */
  verify(): void;
  close(): void;
}

/** What the firmware of cloud machines calls their vendor or product. */
const CLOUDS =
  /Amazon EC2|Google Compute Engine|DigitalOcean|Hetzner|Linode|Akamai|Vultr|Scaleway|OpenStack|OracleCloud|Alibaba Cloud|Tencent Cloud|UpCloud|Exoscale/;
/** Only this asset tag tells Azure from Hyper-V at home. */
const AZURE_TAG = "7783-7084-3265-9085-8269-3286-77";

export const cloudIn = (firmware: string): string | undefined =>
  firmware.includes(AZURE_TAG) ? "Azure" : CLOUDS.exec(firmware)?.[0];
