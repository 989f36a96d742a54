/**
 * Converts a service's `networks`, `links` and the host addresses of its `ports`. Docker's spec has
 * no fields for most of these, so they become driver options and container labels.
 */
import { ENDPOINT_OPTIONS } from "../../../model/networks/endpoint_options.ts";
import { isLink, LINKS_LABEL } from "../../../model/services/links.ts";
import { isWildcard, portEntry, PORTS_LABEL } from "../../../model/ports/port_addresses.ts";
import { type Rules, rulesOf } from "../rules.ts";
import type { Dependency, NetworkUse, Port, ServiceEntry, StackFile } from "../stack_file.ts";
import { mapValues } from "../../../base/records.ts";
import { inLongRanges } from "../../../model/ports/port_ranges.ts";

export const BRIDGE_OPTION = "com.docker.network.bridge.";

/**
 * Whether the file asks for a bridge network: by its `driver`, or by default if the file is read
 * with Compose's meaning instead of Swarm's.
 */
export function isBridge(key: string, file: StackFile): boolean {
  const { driver, external } = file.networks[key] ?? {};
  if (external) return false;
  return driver ? ["bridge", "default"].includes(driver) : rulesOf(file) === "compose";
}

/** The service's networks, highest priority first. The first has the service's `mac_address`. */
export function networkUses({ networks = {}, mac_address }: ServiceEntry): NamedUse[] {
  const [first, ...others] = Object.entries(networks).sort(byPriority);
  const [key, use] = first ?? ["default", {}];
  return [[key, mac_address ? { mac_address, ...use } : use], ...others];
}

type NamedUse = [key: string, use: NetworkUse];

function byPriority([keyA, useA]: NamedUse, [keyB, useB]: NamedUse): number {
  return (useB.priority ?? 0) - (useA.priority ?? 0) || (keyA < keyB ? -1 : 1);
}

/** The `DriverOpts` of a service on its network `key`. */
export function attachmentOptions(entry: ServiceEntry, key: string): Record<string, string> {
  const use = new Map(networkUses(entry)).get(key) ?? {};
  const options = { ...use.driver_opts };
  for (const name of ENDPOINT_OPTIONS) {
    // A list becomes one text with spaces.
    const text = [use[name] || []].flat().join(" ");
    if (text) options[name] = text;
  }
  return options;
}

/** Equal for ports that differ at most in their host address. */
const mappingKey = ({ published, target, protocol, mode }: Port): string =>
  `${published}:${target}/${protocol} ${mode}`;

/**
 * Keeps one of the ports that differ only in their host address, because a spec has each port once.
 * The addresses go into a label; see {@link networkLabels}.
 */
export function distinctPorts(ports: readonly Port[]): Port[] {
  if (!ports.some(({ host_ip }) => host_ip)) return [...ports];
  const groups = Map.groupBy(ports, mappingKey);
  return ports.filter((port) => {
    const first = groups.get(mappingKey(port))![0]!;
    return port === first || port.host_ip === first.host_ip;
  });
}

/** The container labels for links, and for ports with an address. */
export function networkLabels(entry: ServiceEntry, file: StackFile): Record<string, string> {
  const links = new Set([...entry.links ?? [], ...entry.external_links ?? []].filter(isLink));
  const entries = boundPortEntries(entry.ports ?? [], defaultHostAddress(entry, file));
  return {
    ...(links.size > 0 ? { [LINKS_LABEL]: [...links].join(",") } : {}),
    ...(entries.length > 0 ? { [PORTS_LABEL]: entries.sort().join(",") } : {}),
  };
}

/** The address of ports that name none. An option of one of the service's bridges can set it. */
function defaultHostAddress(entry: ServiceEntry, file: StackFile): string {
  for (const [key] of networkUses(entry)) {
    const address = file.networks[key]?.driver_opts?.[`${BRIDGE_OPTION}host_binding_ipv4`];
    if (address && isBridge(key, file)) return address;
  }
  return "0.0.0.0";
}

/** The entries of `PORTS_LABEL`, for the ports that listen on certain host addresses only. */
function boundPortEntries(ports: readonly Port[], defaultAddress: string): string[] {
  const addressOf = (port: Port) => port.host_ip ?? defaultAddress;
  const listensEverywhere = (port: Port) => isWildcard(addressOf(port));
  if (ports.every(listensEverywhere)) return [];
  const bound = [...Map.groupBy(ports, mappingKey).values()]
    .filter((samePort) => !samePort.some(listensEverywhere))
    .flat();
  return [...Map.groupBy(bound, addressOf)].flatMap(([address, portsOfAddress]) => {
    const configs = portsOfAddress.map(({ published = 0, target, protocol }) => ({
      PublishedPort: published,
      TargetPort: target,
      Protocol: protocol,
    }));
    // Only a long series of consecutive ports becomes one entry.
    return inLongRanges(configs).map((port) => portEntry(address, port));
  });
}

/** A service starts after the services that it links to. In Compose, it also restarts with them. */
export function withLinkOrder(
  services: StackFile["services"],
  rules: Rules,
): StackFile["services"] {
  const started: Dependency = { condition: "service_started", required: true };
  const dependency: Dependency = rules === "compose" ? { ...started, restart: true } : started;
  return mapValues(services, (entry, name) => {
    const linked = (entry.links ?? []).map((link) => link.split(":")[0]!)
      .filter((other) => other !== name && !Object.hasOwn(entry.depends_on ?? {}, other));
    if (linked.length === 0) return entry;
    const added = Object.fromEntries(linked.map((other) => [other, { ...dependency }]));
    return { ...entry, depends_on: { ...entry.depends_on, ...added } };
  });
}
