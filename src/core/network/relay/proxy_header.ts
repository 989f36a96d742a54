import { addressBytes, isIPv4, unmapped } from "../../../base/addresses.ts";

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
  const hosts = [client, asked].map(({ hostname }) => unmapped(hostname.split("%", 1)[0]!));
  const four = hosts.every(isIPv4);
  const addresses = hosts.map((host) => !four && isIPv4(host) ? `::ffff:${host}` : host)
    .flatMap(addressBytes);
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
