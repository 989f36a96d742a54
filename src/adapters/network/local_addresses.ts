/**
 * Names of fleet's own network devices. The agent does not listen on their addresses, because
 * containers on overlay networks have no IPv6.
 */
const OVERLAY = /^flx?-\d+$/;
const LINK_LOCAL = /^fe[89ab]/i;

type Interface = Pick<Deno.NetworkInterfaceInfo, "name" | "family" | "address" | "scopeid">;

/**
 * The machine's IPv6 addresses to listen at, sorted. Link-local addresses end with `%` and the
 * index of their interface (RFC 4007), because several interfaces may have the same link-local
 * address. Interfaces with only link-local addresses are left out: they are veth devices of
 * containers, and no client connects there.
 */
export function localIpv6(interfaces: readonly Interface[]): string[] {
  const isLinkLocal = ({ family, address }: Interface) =>
    family === "IPv6" && LINK_LOCAL.test(address);
  const named = new Set(
    interfaces.filter((one) => !isLinkLocal(one)).map(({ name }) => name),
  );
  return [
    ...new Set(
      interfaces.filter(({ name, family }) =>
        family === "IPv6" && named.has(name) && !OVERLAY.test(name)
      ).map((one) => isLinkLocal(one) ? `${one.address}%${one.scopeid}` : one.address),
    ),
  ].sort();
}
