import {
  canonicalAddress,
  formatHostPort,
  isIP,
  isIPv4,
  parseHostPort,
} from "../../base/addresses.ts";
import { FleetError } from "../../base/errors.ts";
import type { Role } from "../../model/nodes/node.ts";
import { DEFAULT_PORT } from "../../model/nodes/node_ports.ts";
import type { Interfaces } from "./ports.ts";
import { isMachineIPv4 } from "../../base/cidr.ts";
import { isInSubnetOf } from "../../model/nodes/machine_address.ts";
import { isOwnable, preferred } from "./address_choice.ts";
import type { OwnAddresses } from "./identity.ts";
import type { RestoreRequest } from "../../api/backend.ts";

const DEFAULT_LISTEN = `0.0.0.0:${DEFAULT_PORT}`;

export const hostOf = (address: string): string => parseHostPort(address, 0).host;

/**
 * The address to listen on. Accepts an address or an interface name; the default is `0.0.0.0:2377`.
 * @throws FleetError invalid
 */
export function resolveListenAddress(text: string | undefined, interfaces: Interfaces): string {
  const { host, port } = parseHostPort(text || DEFAULT_LISTEN, DEFAULT_PORT);
  if (host === "") return formatHostPort({ host: "0.0.0.0", port });
  return formatHostPort({
    host: isIP(host) ? spelled(host) : addressOfInterface(host, interfaces),
    port,
  });
}

/**
 * The address at which other nodes reach this node. In order of preference: the given address, the
 * listening address (unless it is `0.0.0.0` or `::`), or this machine's only usable address.
 * A given IPv4 address outside the machine's subnets is taken as the outer address of 1:1 NAT.
 * If the machine has no usable address or several, the error uses Docker's wording, because
 * Docker's client recognises that wording and adds a hint about `--advertise-addr`.
 * @throws FleetError invalid
 */
export function resolveAdvertiseAddress(
  options: { given: string | undefined; listen: string; interfaces: Interfaces },
): string {
  const { interfaces } = options;
  const listen = parseHostPort(options.listen, DEFAULT_PORT);
  if (options.given) {
    const { host: text, port } = parseHostPort(options.given, listen.port);
    const host = spelled(text);
    if (!isIP(host)) return formatHostPort({ host: addressOfInterface(host, interfaces), port });
    if (isUnspecified(host)) {
      throw new FleetError(
        "invalid",
        "advertise address must be a non-zero IP address or network interface (with optional port number)",
      );
    }
    if (!isOwn(host, interfaces) && !canBeOuter(host, interfaces)) {
      throw new FleetError(
        "invalid",
        `advertise address ${host} is not an address of this machine; it has ${
          candidateList(interfaces)
        }`,
      );
    }
    return formatHostPort({ host, port });
  }
  if (!isUnspecified(listen.host)) return options.listen;
  const found = candidates(interfaces);
  if (found.length === 1) return formatHostPort({ host: found[0]!.address, port: listen.port });
  if (found.length === 0) {
    throw new FleetError(
      "invalid",
      "could not find the system's IP address - specify one with --advertise-addr",
    );
  }
  const names = new Set(found.map(({ name }) => name));
  throw new FleetError(
    "invalid",
    names.size === 1
      ? `could not choose an IP address to advertise since this system has multiple addresses on interface ${
        found[0]!.name
      } (${found.map(({ address }) => address).join(" and ")}) - specify one with --advertise-addr`
      : `could not choose an IP address to advertise since this system has multiple addresses on different interfaces (${
        found.map(({ name, address }) => `${address} on ${name}`).join(" and ")
      }) - specify one with --advertise-addr`,
  );
}

/**
 * Returns this machine's address for traffic between containers. `given` is an IP address or an
 * interface name. Without `given`, returns the host part of the advertised address, or an empty
 * string if that host is unspecified (`0.0.0.0`).
 * @throws FleetError invalid
 */
export function resolveDataPathAddress(
  given: string | undefined,
  advertise: string,
  interfaces: Interfaces,
): string {
  if (!given) {
    const { host } = parseHostPort(advertise, 0);
    return isUnspecified(host) ? "" : host;
  }
  if (!isIP(given)) return addressOfInterface(given, interfaces);
  if (isUnspecified(spelled(given))) {
    throw new FleetError(
      "invalid",
      "data path address must be a non-zero IP address or network interface",
    );
  }
  if (!isOwn(spelled(given), interfaces)) {
    throw new FleetError(
      "invalid",
      `data path address ${given} is not an address of this machine; it has ${
        candidateList(interfaces)
      }`,
    );
  }
  return spelled(given);
}

function isUnspecified(host: string): boolean {
  return host === "0.0.0.0" || host === "::";
}

const spelled = (host: string): string => canonicalAddress(host) ?? host;

const isOwn = (host: string, interfaces: Interfaces): boolean =>
  interfaces.list().some(({ address }) => address === host);

/** An address in one of the machine's subnets belongs to a neighbour, or is mistyped. */
const canBeOuter = (host: string, interfaces: Interfaces): boolean =>
  isMachineIPv4(host) && !interfaces.list().some((own) => isInSubnetOf(own, host));

const candidates = (interfaces: Interfaces) => preferred(interfaces.list().filter(isOwnable));

/** The address that 1:1 NAT delivers to. */
function innerAddress(outer: string, listenAddr: string, interfaces: Interfaces): string {
  if (isMachineIPv4(hostOf(listenAddr))) return hostOf(listenAddr);
  const found = candidates(interfaces).filter(({ address }) => isIPv4(address));
  const inner = found.length === 1
    ? found[0]
    : found.find(({ name }) => name === interfaces.ofDefaultRoute?.());
  if (inner) return inner.address;
  throw new FleetError(
    "invalid",
    `advertise address ${outer} is not an address of this machine; if NAT translates it, name the inner address with --listen-addr`,
  );
}

/**
 * Completes a node's addresses from the advertised one.
 * @throws FleetError invalid
 */
export function ownAddresses(
  { listenAddr, advertiseAddr }: Pick<OwnAddresses, "listenAddr" | "advertiseAddr">,
  givenDataPath: string | undefined,
  interfaces: Interfaces,
): OwnAddresses {
  const host = hostOf(advertiseAddr);
  const isOuter = isMachineIPv4(host) && !isOwn(host, interfaces);
  if (isOuter && (givenDataPath || host) === host) {
    const dataPathAddr = innerAddress(host, listenAddr, interfaces);
    return { listenAddr, advertiseAddr, dataPathAddr, nat: "all" };
  }
  return {
    // Docker's client sends 0.0.0.0 by default. `::` accepts both families.
    listenAddr: isIPv4(host) ? listenAddr : listenAddr.replace(/^0\.0\.0\.0:/, "[::]:"),
    advertiseAddr,
    dataPathAddr: resolveDataPathAddress(givenDataPath, advertiseAddr, interfaces) || "0.0.0.0",
    nat: isOuter ? "control" : undefined,
  };
}

/** The data path address, if a person chose one apart from the advertised address. */
function separatePath({ nat, dataPathAddr, advertiseAddr }: OwnAddresses): string | undefined {
  const isShared = nat === "all" || dataPathAddr === hostOf(advertiseAddr);
  return isShared || isUnspecified(dataPathAddr) ? undefined : dataPathAddr;
}

function candidateList(interfaces: Interfaces): string {
  return candidates(interfaces).map(({ address }) => address).join(", ") || "none but loopback";
}

function addressOfInterface(name: string, interfaces: Interfaces): string {
  const found = preferred(interfaces.list().filter((entry) => entry.name === name));
  if (found.length === 1) return found[0]!.address;
  if (found.length > 1) {
    throw new FleetError(
      "invalid",
      `interface ${name} has more than one IPv${isIPv4(found[0]!.address) ? 4 : 6} address (${
        found.map((f) => f.address).join(" and ")
      }); give the address itself`,
    );
  }
  throw new FleetError(
    "invalid",
    `"${name}" is neither an IP address nor an interface of this machine with an address`,
  );
}

/**
 * The addresses of a cluster's first manager.
 * @throws FleetError invalid
 */
export function foundersAddresses(
  request: {
    readonly ListenAddr?: string;
    readonly AdvertiseAddr?: string;
    readonly DataPathAddr?: string;
  },
  machine: { readonly interfaces: Interfaces; readonly listenAddr: string },
) {
  const { interfaces } = machine;
  const listenAddr = resolveListenAddress(request.ListenAddr || machine.listenAddr, interfaces);
  const advertiseAddr = resolveAdvertiseAddress({
    given: request.AdvertiseAddr,
    listen: listenAddr,
    interfaces,
  });
  return ownAddresses({ listenAddr, advertiseAddr }, request.DataPathAddr, interfaces);
}

/**
 * Returns the addresses after `--force-new-cluster` or `fleet address`: the previous ones, unless the
 * request overrides them. If the data path address and the advertised address were the same before,
 * they stay the same by default.
 * @throws FleetError invalid
 */
export function recoveredAddresses(
  request: Parameters<typeof foundersAddresses>[0],
  before: OwnAddresses,
  interfaces: Interfaces,
) {
  // Docker's client sends the default address if the user gave none, so treat the default as unset.
  const listenAddr = request.ListenAddr && request.ListenAddr !== DEFAULT_LISTEN
    ? resolveListenAddress(request.ListenAddr, interfaces)
    : before.listenAddr;
  if (!request.AdvertiseAddr) {
    const { advertiseAddr, dataPathAddr, nat } = before;
    const kept = { listenAddr, advertiseAddr, dataPathAddr, nat };
    if (!request.DataPathAddr) return kept;
    const given = resolveDataPathAddress(request.DataPathAddr, advertiseAddr, interfaces);
    return { ...kept, dataPathAddr: given, nat: nat && "control" as const };
  }
  const advertiseAddr = resolveAdvertiseAddress({
    given: request.AdvertiseAddr,
    listen: listenAddr,
    interfaces,
  });
  const path = request.DataPathAddr || separatePath(before);
  return ownAddresses({ listenAddr, advertiseAddr }, path, interfaces);
}

/**
 * Returns the addresses for a manager that is being restored from a backup. Addresses from the
 * request or the agent's settings take precedence. Otherwise an address from the backup is reused
 * if it belongs to one of this machine's interfaces. The port from the backup is reused even on a
 * different machine.
 * @throws FleetError invalid
 */
export function restoredAddresses(
  request: Omit<RestoreRequest, "passphrase">,
  before: Parameters<typeof recoveredAddresses>[1],
  machine: { readonly interfaces: Interfaces; readonly listenAddr: string },
) {
  const { interfaces } = machine;
  const isHere = (host: string) => interfaces.list().some(({ address }) => address === host);
  const listened = parseHostPort(before.listenAddr, DEFAULT_PORT);
  const advertised = parseHostPort(before.advertiseAddr, DEFAULT_PORT);
  const given = request.listenAddr ||
    (machine.listenAddr === DEFAULT_LISTEN ? "" : machine.listenAddr);
  const listenAddr = given
    ? resolveListenAddress(given, interfaces)
    : isUnspecified(listened.host) || isHere(listened.host)
    ? before.listenAddr
    : formatHostPort({ host: "0.0.0.0", port: listened.port });
  const samePort = parseHostPort(listenAddr, DEFAULT_PORT).port === listened.port;
  const isSameMachine = isHere(before.nat ? before.dataPathAddr : advertised.host);
  const advertiseAddr = !request.advertiseAddr && isSameMachine && samePort
    ? before.advertiseAddr
    : resolveAdvertiseAddress({
      given: request.advertiseAddr || (isHere(advertised.host) ? advertised.host : undefined),
      listen: listenAddr,
      interfaces,
    });
  const kept = isHere(before.dataPathAddr) ? separatePath(before) : undefined;
  return ownAddresses({ listenAddr, advertiseAddr }, request.dataPathAddr || kept, interfaces);
}

/**
 * The address that a joining node advertises. A worker with several addresses uses the one from
 * which it reaches the managers.
 * @throws FleetError invalid
 */
export async function joinersAddress(
  options: Parameters<typeof resolveAdvertiseAddress>[0],
  joins: { readonly role: Role; readonly managerAddr: string },
): Promise<string> {
  const { interfaces } = options;
  const ipv6 = interfaces.list().filter((own) => isOwnable(own) && !isIPv4(own.address));
  // A machine with both families takes the family of its cluster.
  const takesIpv6 = !options.given && joins.managerAddr.startsWith("[") && ipv6.length > 0;
  try {
    return resolveAdvertiseAddress(
      takesIpv6 ? { ...options, interfaces: { ...interfaces, list: () => ipv6 } } : options,
    );
  } catch (error) {
    if (joins.role === "manager" || options.given) throw error;
    const source = await interfaces.towards(joins.managerAddr);
    // The kernel prefers a temporary IPv6 address as the source.
    const host = ipv6.find((own) => isInSubnetOf(own, source ?? ""))?.address ?? source;
    const { port } = parseHostPort(options.listen, DEFAULT_PORT);
    return host === undefined ? options.listen : formatHostPort({ host, port });
  }
}
