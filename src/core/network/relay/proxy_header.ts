import { ipv4ToInt } from "../../../base/cidr.ts";

/** One end of a connection. `hostname` is an IPv4, IPv6 or IPv4-mapped IPv6 address. */
export interface End {
  readonly hostname: string;
  readonly port: number;
}

/**
 * The signature that starts a PROXY header, "\r\n\r\n\0\r\nQUIT\n". It is designed so that a server
 * for any other protocol cannot mistake it for a valid request.
 */
const SIGNATURE = [0x0d, 0x0a, 0x0d, 0x0a, 0x00, 0x0d, 0x0a, 0x51, 0x55, 0x49, 0x54, 0x0a];
/** Version 2, command PROXY. */
const VERSION_AND_COMMAND = 0x21;
const TCP_OVER_IPV4 = 0x11;
const TCP_OVER_IPV6 = 0x21;

/**
 * The binary header of the PROXY protocol, version 2 (section 2.2 of HAProxy's
 * `proxy-protocol.txt`). It comes first on a relayed connection, and names the client and the
 * address that the client connected to.
 */
export function proxyHeader(client: End, asked: End): Uint8Array {
  const short = [client, asked].map(({ hostname }) => ipv4Bytes(unmapped(hostname)));
  const four = short.every((bytes) => bytes !== undefined);
  const addresses = four
    ? short.flatMap((bytes) => bytes ?? [])
    : [client, asked].flatMap(({ hostname }) => ipv6Bytes(hostname));
  const ports = [client, asked].flatMap(({ port }) => [port >> 8, port & 0xff]);
  const length = addresses.length + ports.length;
  return Uint8Array.from([
    ...SIGNATURE,
    VERSION_AND_COMMAND,
    four ? TCP_OVER_IPV4 : TCP_OVER_IPV6,
    length >> 8,
    length & 0xff,
    ...addresses,
    ...ports,
  ]);
}

/** Converts an IPv4-mapped IPv6 address, as reported by dual-stack sockets, to plain IPv4. */
export function unmapped(hostname: string): string {
  return /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i.exec(hostname)?.[1] ?? hostname;
}

function ipv4Bytes(text: string): number[] | undefined {
  const value = ipv4ToInt(text);
  return value === undefined ? undefined : [24, 16, 8, 0].map((shift) => (value >>> shift) & 0xff);
}

/**
 * Parses an address as in RFC 4291, section 2.2: 16-bit groups, at most one `::`, and an optional
 * IPv4 address at the end. Plain IPv4 becomes an IPv4-mapped address, and the zone is ignored.
 */
function ipv6Bytes(hostname: string): number[] {
  const four = ipv4Bytes(hostname);
  if (four) return [...Array<number>(10).fill(0), 0xff, 0xff, ...four];
  const [head = "", tail] = hostname.split("%")[0]!.split("::");
  const front = groups(head);
  const back = tail === undefined ? [] : groups(tail);
  return [...front, ...Array<number>(16 - front.length - back.length).fill(0), ...back];
}

function groups(text: string): number[] {
  if (text === "") return [];
  return text.split(":").flatMap((group) => {
    const value = parseInt(group, 16);
    return ipv4Bytes(group) ?? [value >> 8, value & 0xff];
  });
}
