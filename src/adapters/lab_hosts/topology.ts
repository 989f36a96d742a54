import { FleetError } from "../../base/errors.ts";
import { type HostLayout, type LabLayout, MAX_HOSTS, namespacePrefix } from "./layout.ts";

/** A router between some hosts and the lab's network, which then stands for the internet. */
export interface RouterSpec {
  /**
   * - `nat`: a home router. It keeps source ports where it can, and lets only answers in.
   * - `strict-nat`: it also chooses a random port for each destination, as carriers do.
   * - `one-to-one`: a cloud's gateway. Every port of the public address leads to its only host.
   */
  readonly kind: "nat" | "strict-nat" | "one-to-one";
  readonly hosts: readonly string[];
}

export interface RouterLayout extends RouterSpec {
  /** `r1`, `r2` …; also its port at the switch. */
  readonly name: string;
  readonly namespace: string;
  /** The first public address. */
  readonly address: string;
  readonly lan: NonNullable<HostLayout["lan"]>;
}

/** Routers and their LANs are numbered above the hosts. */
const ROUTER_BASE = MAX_HOSTS + 1;
/** New addresses lie above those of hosts and routers, and below the gateway's. */
const FIRST_SPARE = 200;
const LAST_ADDRESS = 253;

const inSubnetOf = (address: string, last: number | string) => address.replace(/\d+$/, `${last}`);

/** @throws FleetError invalid */
export function checkRouters(routers: readonly RouterSpec[], hostCount: number): void {
  const free = new Set(Array.from({ length: hostCount }, (_, i) => `h${i + 1}`));
  for (const { kind, hosts } of routers) {
    if (kind === "one-to-one" && hosts.length !== 1) {
      throw new FleetError("invalid", "1:1 NAT is for one host: give each host its own");
    }
    const wrong = hosts.find((host) => !free.delete(host));
    if (wrong === undefined) continue;
    throw new FleetError(
      "invalid",
      `"${wrong}" cannot be behind this router: name each of h1 to h${hostCount} at most once`,
    );
  }
}

export function routerLayout(lab: LabLayout, spec: RouterSpec, number: number): RouterLayout {
  return {
    ...spec,
    name: `r${number}`,
    namespace: `${namespacePrefix(lab.id)}r${number}`,
    address: inSubnetOf(lab.gateway, ROUTER_BASE + number),
    lan: { bridge: `lan${number}`, gateway: `192.168.${ROUTER_BASE + number}.254` },
  };
}

/** Moves a host into the LAN of its router, if it has one. */
export function placeHost(host: HostLayout, routers: readonly RouterLayout[]): HostLayout {
  const lan = routers.find(({ hosts }) => hosts.includes(host.name))?.lan;
  return lan ? { ...host, lan, address: inSubnetOf(lan.gateway, host.name.slice(1)) } : host;
}

/** Gives a host an IPv6 address instead of its IPv4 address. */
export function onIpv6(host: HostLayout, { gateway6: gateway }: LabLayout): HostLayout {
  return {
    ...host,
    lan: { bridge: "br0", gateway },
    address: inSubnetOf(gateway, host.name.slice(1)),
  };
}

/**
 * Returns `wanted`, or else a free address in the subnet of `current`.
 * @throws FleetError invalid
 */
export function nextAddress(current: string, taken: readonly string[], wanted?: string): string {
  const all = Array.from({ length: LAST_ADDRESS }, (_, i) => inSubnetOf(current, i + 1));
  const isFree = (address: string) => all.includes(address) && !taken.includes(address);
  const chosen = wanted ?? all.slice(FIRST_SPARE - 1).find(isFree);
  if (chosen !== undefined && isFree(chosen)) return chosen;
  throw new FleetError("invalid", `name a free address from ${all[0]} to ${all.at(-1)}`);
}
