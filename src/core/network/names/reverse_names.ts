/** Names for reverse DNS lookups (RFC 1035 section 3.5, RFC 3596 section 2.5). */
import { ipv6Text } from "../../../base/address_range.ts";

/**
 * Converts a name under `in-addr.arpa` or `ip6.arpa` to the IP address it encodes, in canonical
 * form.
 */
export function addressOfReverseName(name: string): string | undefined {
  if (!name.endsWith(".arpa")) return undefined;
  const v4 = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.in-addr\.arpa$/.exec(name);
  if (v4) return v4.slice(1).reverse().map(Number).join(".");
  const v6 = /^((?:[0-9a-f]\.){32})ip6\.arpa$/.exec(name);
  if (!v6) return undefined;
  const digits = v6[1]!.replaceAll(".", "").split("").reverse().join("");
  return ipv6Text(BigInt(`0x${digits}`));
}
