/** Names for reverse DNS lookups (RFC 1035 section 3.5, RFC 3596 section 2.5). */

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
  const groups = digits.match(/.{4}/g)!.map((group) => parseInt(group, 16));
  return formatIPv6(groups);
}

/** Formats an address per RFC 5952: in lower case, with `::` for the longest run of zero groups. */
function formatIPv6(groups: readonly number[]): string {
  let [start, length] = [-1, 1];
  for (let i = 0; i < 8; i++) {
    let run = 0;
    while (i + run < 8 && groups[i + run] === 0) run++;
    if (run > length) [start, length] = [i, run];
  }
  const hex = groups.map((group) => group.toString(16));
  if (start < 0) return hex.join(":");
  return `${hex.slice(0, start).join(":")}::${hex.slice(start + length).join(":")}`;
}
