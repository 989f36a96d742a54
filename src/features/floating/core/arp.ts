/** ARP packets for IPv4 over Ethernet (RFC 826), with probes and announcements as in RFC 5227. */

const HEAD = [0, 1, 8, 0, 6, 4, 0];
const REQUEST = 1;
/** Begins the target MAC address of a claim. Other devices ignore that field of a request. */
const MARK = [0x02, 0x66, 0x6c, 0x74, 0x01];
const ARP_BYTES = 28;

/** A sign that the device with `mac` has the address. Only a node's claim has a `fitness`. */
export interface Heard {
  readonly mac: string;
  readonly fitness?: number;
}

export const macBytes = (mac: string): number[] => mac.split(":").map((hex) => parseInt(hex, 16));
export const addressBytes = (address: string): number[] => address.split(".").map(Number);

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
  request(mac, "0.0.0.0", [0, 0, 0, 0, 0, 0], address);

/** Points all ARP caches to `mac`, and tells other nodes how fit the holder is. */
export const claimPacket = (
  mac: string,
  address: string,
  fitness: number,
): Uint8Array<ArrayBuffer> => request(mac, address, [...MARK, fitness], address);

/** Returns undefined unless the packet's sender has the address. */
export function heardIn(packet: Uint8Array, address: string): Heard | undefined {
  const has = (at: number, bytes: number[]) => bytes.every((byte, i) => packet[at + i] === byte);
  if (packet.length < ARP_BYTES || !has(0, HEAD) || !has(14, addressBytes(address))) {
    return undefined;
  }
  const mac = [...packet.subarray(8, 14)].map((byte) => byte.toString(16).padStart(2, "0")).join(
    ":",
  );
  return packet[7] === REQUEST && has(18, MARK) ? { mac, fitness: packet[23]! } : { mac };
}
