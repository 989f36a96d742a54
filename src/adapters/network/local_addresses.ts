import { MAX_OWN_ADDRESSES } from "../../model/nodes/node.ts";
import { FLOATING_LABEL } from "../../base/floating_label.ts";

/**
 * Matches the names of fleet's overlay network devices. The agent does not listen on the IPv6
 * addresses of these devices, because containers on overlay networks have no IPv6.
 */
const OVERLAY = /^flx?-\d+$/;
const LINK_LOCAL = /^fe[89ab]/i;

type Interface = Pick<Deno.NetworkInterfaceInfo, "name" | "family" | "address" | "scopeid">;

/**
 * Returns the sorted IPv6 addresses of this machine that the agent should listen on. A link-local
 * address gets the suffix `%` plus its interface index (RFC 4007), because several interfaces may
 * share the same link-local address. Interfaces that have only link-local addresses are skipped:
 * these are the veth devices of containers, and no client connects through them.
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

/** The machine's IPv4 addresses, without those that float, or come and go with networks. */
export const ownAddresses = (interfaces: readonly Interface[]): string[] =>
  interfaces.filter(({ name, family }) =>
    family === "IPv4" && name !== FLOATING_LABEL && !/^(fl-|br-[\da-f]{12}$)/.test(name)
  ).map(({ address }) => address).sort().slice(0, MAX_OWN_ADDRESSES);
