import { formatHostPort, isIP, isIPv4, parseHostPort } from "../../base/addresses.ts";
import { FleetError } from "../../base/errors.ts";
import type { Role } from "../../model/node.ts";
import type { Interfaces } from "./ports.ts";

/** Docker's port for traffic between nodes. */
export const DEFAULT_PORT = 2377;
const DEFAULT_LISTEN = `0.0.0.0:${DEFAULT_PORT}`;
/**
 * Matches the network interfaces of containers and virtual machines. They are skipped when a node
 * picks its own address.
 */
const CONTAINER_INTERFACE = /^(docker\d+|docker_gwbridge|br-[0-9a-f]{12}|veth|fl-|cni|virbr)/;

/**
 * The address to listen on. Accepts an address or an interface name; the default is `0.0.0.0:2377`.
 * @throws FleetError invalid
 */
export function resolveListenAddress(text: string | undefined, interfaces: Interfaces): string {
  const { host, port } = parseHostPort(text || DEFAULT_LISTEN, DEFAULT_PORT);
  if (host === "") return formatHostPort({ host: "0.0.0.0", port });
  return formatHostPort({ host: isIP(host) ? host : addressOfInterface(host, interfaces), port });
}

/**
 * The address at which other nodes reach this node. In order of preference: the given address, the
 * listening address (unless it is `0.0.0.0` or `::`), or this machine's only usable IPv4 address.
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
    const { host, port } = parseHostPort(options.given, listen.port);
    if (!isIP(host)) return formatHostPort({ host: addressOfInterface(host, interfaces), port });
    if (isUnspecified(host)) {
      throw new FleetError(
        "invalid",
        "advertise address must be a non-zero IP address or network interface (with optional port number)",
      );
    }
    if (!interfaces.list().some(({ address }) => address === host)) {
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
  if (isUnspecified(given)) {
    throw new FleetError(
      "invalid",
      "data path address must be a non-zero IP address or network interface",
    );
  }
  if (!interfaces.list().some(({ address }) => address === given)) {
    throw new FleetError(
      "invalid",
      `data path address ${given} is not an address of this machine; it has ${
        candidateList(interfaces)
      }`,
    );
  }
  return given;
}

function isUnspecified(host: string): boolean {
  return host === "0.0.0.0" || host === "::";
}

function candidates(interfaces: Interfaces) {
  return interfaces.list().filter(({ name, address }) =>
    isIPv4(address) && !address.startsWith("127.") && !CONTAINER_INTERFACE.test(name)
  );
}

function candidateList(interfaces: Interfaces): string {
  return candidates(interfaces).map(({ address }) => address).join(", ") || "none but loopback";
}

function addressOfInterface(name: string, interfaces: Interfaces): string {
  const found = interfaces.list().filter((entry) => entry.name === name && isIPv4(entry.address));
  if (found.length === 1) return found[0]!.address;
  if (found.length > 1) {
    throw new FleetError(
      "invalid",
      `interface ${name} has more than one IPv4 address (${
        found.map((f) => f.address).join(" and ")
      }); give the address itself`,
    );
  }
  throw new FleetError(
    "invalid",
    `"${name}" is neither an IP address nor an interface of this machine with an IPv4 address`,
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
  const dataPathAddr = resolveDataPathAddress(request.DataPathAddr, advertiseAddr, interfaces);
  return { listenAddr, advertiseAddr, dataPathAddr };
}

/**
 * Returns a manager's addresses after `--force-new-cluster`: its previous addresses, unless the
 * request overrides them. If the data path address and the advertised address were the same before,
 * they stay the same by default.
 * @throws FleetError invalid
 */
export function recoveredAddresses(
  request: Parameters<typeof foundersAddresses>[0],
  before: {
    readonly listenAddr: string;
    readonly advertiseAddr: string;
    readonly dataPathAddr: string;
  },
  interfaces: Interfaces,
) {
  // Docker's client sends the default address if the user gave none, so treat the default as unset.
  const listenAddr = request.ListenAddr && request.ListenAddr !== DEFAULT_LISTEN
    ? resolveListenAddress(request.ListenAddr, interfaces)
    : before.listenAddr;
  const advertiseAddr = request.AdvertiseAddr
    ? resolveAdvertiseAddress({ given: request.AdvertiseAddr, listen: listenAddr, interfaces })
    : before.advertiseAddr;
  const moves = before.dataPathAddr === parseHostPort(before.advertiseAddr, 0).host;
  const dataPathAddr = request.DataPathAddr || moves
    ? resolveDataPathAddress(request.DataPathAddr, advertiseAddr, interfaces)
    : before.dataPathAddr;
  return { listenAddr, advertiseAddr, dataPathAddr };
}

/**
 * Returns the addresses for a manager that is being restored from a backup. Addresses from the
 * request or the agent's settings take precedence. Otherwise an address from the backup is reused
 * if it belongs to one of this machine's interfaces. The port from the backup is reused even on a
 * different machine.
 * @throws FleetError invalid
 */
export function restoredAddresses(
  request: {
    readonly listenAddr?: string | undefined;
    readonly advertiseAddr?: string | undefined;
    readonly dataPathAddr?: string | undefined;
  },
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
  const advertiseAddr = !request.advertiseAddr && isHere(advertised.host) && samePort
    ? before.advertiseAddr
    : resolveAdvertiseAddress({
      given: request.advertiseAddr || (isHere(advertised.host) ? advertised.host : undefined),
      listen: listenAddr,
      interfaces,
    });
  const hasOwnPath = before.dataPathAddr !== advertised.host && isHere(before.dataPathAddr);
  const dataPathAddr = !request.dataPathAddr && hasOwnPath
    ? before.dataPathAddr
    : resolveDataPathAddress(request.dataPathAddr, advertiseAddr, interfaces);
  return { listenAddr, advertiseAddr, dataPathAddr };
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
  try {
    return resolveAdvertiseAddress(options);
  } catch (error) {
    if (joins.role === "manager" || options.given) throw error;
    const host = await options.interfaces.towards(joins.managerAddr);
    const { port } = parseHostPort(options.listen, DEFAULT_PORT);
    return host === undefined ? options.listen : formatHostPort({ host, port });
  }
}
