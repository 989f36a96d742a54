/** ARP packets for IPv4 over Ethernet (RFC 826), with probes and announcements as in RFC 5227. */
import { addressBytes } from "@/src/base/addresses.ts";

const HEAD = [0, 1, 8, 0, 6, 4, 0];
const REQUEST = 1;
/** Begins the target MAC address of a claim. Other devices ignore that field of a request. */
const MARK = [0x02, 0x66, 0x6c, 0x74, 0x01];
const NO_ADDRESS = "0.0.0.0";
const NO_MAC = [0, 0, 0, 0, 0, 0];
const ARP_BYTES = 28;
const MAC_BYTES = 6;

/** A node that holds the address. */
export interface Holder {
  readonly mac: string;
  readonly fitness: number;
}

/**
 * One packet about the address:
 * - `probe`: the device with `mac` asks for it.
 * - `answer`: that device has it.
 * - `claim`: a node says that it holds it.
 * - `hearsay`: a node says that it has just heard the holder with `mac`.
 */
export type Heard =
  | { readonly kind: "probe" | "answer"; readonly mac: string }
  | { readonly kind: "claim" | "hearsay" } & Holder;

export const macBytes = (mac: string): number[] => mac.split(":").map((hex) => parseInt(hex, 16));
const request = (mac: string, from: string, target: readonly number[], to: string) =>
  new Uint8Array([
    ...HEAD,
    REQUEST,
    ...macBytes(mac),
    ...addressBytes(from),
    ...target,
    ...addressBytes(to),
  ]);

/** Asks which device has the address, without changing any device's ARP cache. */
export const probePacket = (mac: string, address: string): Uint8Array<ArrayBuffer> =>
  request(mac, NO_ADDRESS, NO_MAC, address);

/** Points all ARP caches to `mac`, and tells other nodes how fit the holder is. */
export const claimPacket = (
  mac: string,
  address: string,
  fitness: number,
): Uint8Array<ArrayBuffer> => request(mac, address, [...MARK, fitness], address);

/** A probe with the holder's fitness. The holder's MAC address follows in the frame's padding. */
export function hearsayPacket(
  mac: string,
  address: string,
  holder: Holder,
): Uint8Array<ArrayBuffer> {
  const probe = request(mac, NO_ADDRESS, [...MARK, holder.fitness], address);
  return new Uint8Array([...probe, ...macBytes(holder.mac)]);
}

/** Returns undefined unless the packet is about the address. */
export function heardIn(packet: Uint8Array, address: string): Heard | undefined {
  const has = (at: number, bytes: number[]) => bytes.every((byte, i) => packet[at + i] === byte);
  if (packet.length < ARP_BYTES || !has(0, HEAD)) return undefined;
  const mac = macAt(packet, 8);
  const isRequest = packet[7] === REQUEST;
  const fitness = isRequest && has(18, MARK) ? packet[23] : undefined;
  if (has(14, addressBytes(address))) {
    return fitness === undefined ? { kind: "answer", mac } : { kind: "claim", mac, fitness };
  }
  const isProbe = isRequest && has(14, addressBytes(NO_ADDRESS)) && has(24, addressBytes(address));
  if (!isProbe) return undefined;
  if (fitness === undefined) return { kind: "probe", mac };
  // A repeater can drop the padding, or clear it.
  const hasHolder = packet.length >= ARP_BYTES + MAC_BYTES && !has(ARP_BYTES, NO_MAC);
  return hasHolder ? { kind: "hearsay", mac: macAt(packet, ARP_BYTES), fitness } : undefined;
}

const macAt = (packet: Uint8Array, at: number): string =>
  [...packet.subarray(at, at + MAC_BYTES)].map((byte) => byte.toString(16).padStart(2, "0"))
    .join(":");
