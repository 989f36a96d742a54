import ipaddr from "ipaddr.js";
import { FleetError } from "./errors.ts";

/** An address and a port. An IPv6 address is stored without brackets. */
export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/**
 * Splits `host[:port]`, where an IPv6 address must be in brackets if a port follows.
 * @throws FleetError invalid, naming the text
 */
export function parseHostPort(text: string, defaultPort: number): HostPort {
  const match = /^(?:\[([0-9a-fA-F:.%]+)\]|([^:[\]]*))(?::(\d+))?$/.exec(text);
  if (!match) {
    if (isIP(text)) return { host: text, port: defaultPort };
    throw new FleetError("invalid", `invalid address "${text}": write it as HOST or HOST:PORT`);
  }
  const port = match[3] === undefined ? defaultPort : Number(match[3]);
  if (port > 65535 || (match[3] !== undefined && port === 0)) {
    throw new FleetError(
      "invalid",
      `invalid address "${text}": the port must be between 1 and 65535`,
    );
  }
  return { host: match[1] ?? match[2] ?? "", port };
}

export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * Whether `text` is a literal IPv4 address. Leading zeros are refused: addresses are compared as
 * strings, and some programs read such a number as octal.
 */
export const isIPv4 = (text: string): boolean =>
  !text.includes(":") && text.includes(".") && ipaddr.IPv4.isValidFourPartDecimal(text);

/** Whether `text` is a literal IPv4 or IPv6 address, without a zone such as `%eth0`. */
export const isIP = (text: string): boolean =>
  isIPv4(text) || (!text.includes("%") && ipaddr.IPv6.isValid(text));

/** The 4 or 16 bytes of an address; none for any other text. */
export function addressBytes(text: string): number[] {
  if (!isIP(text)) return [];
  return (text.includes(":") ? ipaddr.IPv6 : ipaddr.IPv4).parse(text).toByteArray();
}

/** The one spelling of an address, as the kernel prints it; undefined for any other text. */
export const canonicalAddress = (text: string): string | undefined =>
  isIP(text) ? ipaddr.fromByteArray(addressBytes(text)).toString() : undefined;

/** Turns an IPv4-mapped address, as dual-stack sockets report it, into plain IPv4. */
export function unmapped(text: string): string {
  const address = isIP(text) && !isIPv4(text) ? ipaddr.IPv6.parse(text) : undefined;
  return address?.isIPv4MappedAddress() ? address.toIPv4Address().toString() : text;
}
