import { isIP } from "../../base/addresses.ts";
import type { Clock } from "../../base/clock.ts";
import { textOrEmpty } from "../host/maybe_file.ts";

/** Maximum number of name servers, the same as in the C library (MAXNS in resolv.h). */
export const MAX_NAMESERVERS = 3;
/** The host's resolv.conf is read at most once in this time. */
const RECHECK_MS = 2_000;

/**
 * Returns the first {@link MAX_NAMESERVERS} different addresses in the `nameserver` lines of a
 * resolv.conf(5), without their zones (`%eth0`).
 */
export function parseNameservers(text: string): string[] {
  const found: string[] = [];
  for (const line of text.split("\n")) {
    const [keyword, address] = line.trim().split(/\s+/);
    if (keyword !== "nameserver" || address === undefined) continue;
    const plain = address.replace(/%.*$/, "");
    if (isIP(plain) && !found.includes(plain)) found.push(plain);
  }
  return found.slice(0, MAX_NAMESERVERS);
}

/** The host's own resolvers. The file is read again regularly, because DHCP and VPNs change it. */
export class HostResolvers {
  #servers: readonly string[] = [];
  #readAt = -Infinity;

  constructor(readonly path: string, readonly clock: Clock) {}

  current(): readonly string[] {
    const now = this.clock.monotonic();
    if (now - this.#readAt < RECHECK_MS) return this.#servers;
    this.#readAt = now;
    // Without the file, there is no server to forward questions to.
    this.#servers = parseNameservers(textOrEmpty(this.path));
    return this.#servers;
  }
}
