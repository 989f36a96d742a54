/** Which of its machine's addresses a node takes, at first and after a change. */
import { formatHostPort, isIPv4, parseHostPort } from "../../base/addresses.ts";
import {
  isInSubnetOf,
  isMachineAddress,
  isPrivateAddress,
  isSameFamily,
  type MachineAddress,
} from "../../model/nodes/machine_address.ts";
import type { Identity, OwnAddresses } from "./identity.ts";

/** Interfaces of containers and virtual machines, and those that fleet creates. */
const NOT_OWN = /^(docker\d+|docker_gwbridge|br-[0-9a-f]{12}|veth|fl-|fleet|cni|virbr)/;

/** Whether a node may choose this address by itself. */
export function isOwnable({ name, address, isPassing }: MachineAddress): boolean {
  // DHCP clients take a link-local address while they have no lease.
  return !NOT_OWN.test(name) && !isPassing && isMachineAddress(address) &&
    !address.startsWith("169.254.");
}

/** The IPv4 addresses, or else the lasting IPv6 addresses, without floating ones. */
export function preferred(all: readonly MachineAddress[]): MachineAddress[] {
  const ipv4 = all.filter(({ address }) => isIPv4(address));
  const found = ipv4.length > 0 ? ipv4 : all.filter(isOwnable);
  return found.filter((one) =>
    !isAlone(one) || !found.some((other) => !isAlone(other) && isInSubnetOf(other, one.address))
  );
}

/** Floating addresses have no subnet. */
const isAlone = ({ address, length }: MachineAddress): boolean =>
  length === (isIPv4(address) ? 32 : 128);

/**
 * The address that replaces `old`. It must be on the same interface, or traffic for a VPN that is
 * down would take the open network. If the interface is unknown, the subnet must be the same.
 */
function successor(
  old: string,
  place: MachineAddress | undefined,
  all: readonly MachineAddress[],
): MachineAddress | undefined {
  const found = all.filter((one) =>
    isOwnable(one) && isSameFamily(one.address, old) &&
    isPrivateAddress(one.address) === isPrivateAddress(old) &&
    (place ? one.name === place.name && (isAlone(place) || !isAlone(one)) : isInSubnetOf(one, old))
  );
  return found.find((one) => isInSubnetOf(one, old)) ?? found[0];
}

/** Replaces each address that the machine has lost and that has a successor. */
export function followAddresses(before: Identity, all: readonly MachineAddress[]): Identity {
  const places = new Map<string, MachineAddress>();
  let isSameCard = true;
  const follow = (host: string): string => {
    if (!isMachineAddress(host)) return host;
    const here = all.find(({ address }) => address === host);
    const place = here ?? before.places?.find(({ address }) => address === host);
    const next = (here && !here.isPassing ? here : successor(host, place, all)) ?? place;
    if (!next) return host;
    const { name, address, length, mac } = next;
    places.set(address, { name, address, length, mac });
    isSameCard &&= mac === place?.mac;
    return address;
  };
  const withPort = (text: string): string => {
    const { host, port } = parseHostPort(text, 0);
    return formatHostPort({ host: follow(host), port });
  };
  const after = withAddresses(before, {
    listenAddr: withPort(before.listenAddr),
    advertiseAddr: before.nat ? before.advertiseAddr : withPort(before.advertiseAddr),
    dataPathAddr: follow(before.dataPathAddr),
  });
  // A clone of a manager's machine has another MAC address, and must not attract the nodes.
  return { ...after, ...(isSameCard ? {} : { hasMoved: false }), places: [...places.values()] };
}

export function withAddresses(before: Identity, addresses: OwnAddresses): Identity {
  const addr = addresses.advertiseAddr;
  if (addr === before.advertiseAddr) return { ...before, ...addresses };
  const managers = before.managers.map((one) =>
    one.nodeId === before.nodeId ? { ...one, addr } : one
  );
  return { ...before, ...addresses, managers, hasMoved: before.role === "manager" };
}

export const haveSameAddresses = (a: OwnAddresses, b: OwnAddresses): boolean =>
  a.advertiseAddr === b.advertiseAddr && a.dataPathAddr === b.dataPathAddr &&
  a.listenAddr === b.listenAddr;
