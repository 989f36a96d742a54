/**
 * The rules that keep clients away from published ports. They run before any translation, so they
 * hold for the mesh, the relays and the engine alike. They name kinds of addresses and not the
 * node's own, so they also hold at an address that the node gets later.
 */
import type { PortLimit } from "../../../model/calls/session.ts";
import { LOCAL_IPV4, type PublicSide } from "../../../model/networks/internet_addresses.ts";
import { targetElements } from "../port_spans.ts";
import { quoted, setOf } from "./table.ts";
import { parseAddressSet, spanTexts, union } from "../../../base/address_set.ts";

export const LIMITS_TABLE = "inet fleet-ports";

const PROTOCOLS = ["tcp", "udp", "sctp"] as const;
const GLOBAL_IPV6 = "2000::/3";
const LOCAL = setOf(LOCAL_IPV4);

/** Works whether or not the table exists. */
const REMOVAL = [`add table ${LIMITS_TABLE}`, `delete table ${LIMITS_TABLE}`];

/** The script for `nft -f`, which replaces the table at once. */
export function limitsScript(limits: readonly PortLimit[], side: PublicSide): string {
  const closed = limits.filter((limit) => limit.closed);
  const rules = [
    ...dropping(closed, internetIPv4(side)),
    ...dropping(closed.filter((limit) => limit.closed === "all"), internetIPv6(side)),
    ...blockingRules(limits),
  ];
  const table = [
    `table ${LIMITS_TABLE} {`,
    "  chain limits {",
    // Conntrack comes before this priority, and all marks and translations after it.
    "    type filter hook prerouting priority -190; policy accept;",
    ...[...EXEMPTIONS, ...rules].map((rule) => `    ${rule}`),
    "  }",
    "}",
  ];
  return `${[...REMOVAL, ...rules.length > 0 ? table : []].join("\n")}\n`;
}

/** Answers pass, and so do the node's programs, its containers and the cluster's tunnel. */
const EXEMPTIONS = [
  "ct direction reply accept",
  'iifname "lo" accept',
  'iifname "fl-*" accept',
  'iifname "docker*" accept',
  // The bridge of an uplink can have such a name too.
  `iifname "br-*" ip saddr ${LOCAL} accept`,
  "fib daddr type != local accept",
];

/**
 * A client of the internet also reaches a private address of a public node: through 1:1 NAT, or as a
 * neighbour. On other nodes it has come through a port that the owner's router forwards.
 */
const internetIPv4 = ({ hasIPv4 }: PublicSide): string[] => [
  `ip daddr != ${LOCAL}`,
  ...hasIPv4 ? [`ip saddr != ${LOCAL}`] : [],
];

function internetIPv6({ homeInterfaces }: PublicSide): string[] {
  const away = homeInterfaces.length > 0 ? `iifname != ${setOf(homeInterfaces.map(quoted))} ` : "";
  return [`${away}ip6 daddr ${GLOBAL_IPV6}`, `${away}ip6 saddr ${GLOBAL_IPV6}`];
}

/** Ports with the same clients share their rules. */
function blockingRules(limits: readonly PortLimit[]): string[] {
  const alike = Map.groupBy(
    limits.filter(({ blocked }) => blocked),
    ({ blocked, addresses }) => `${blocked} at ${addresses}`,
  );
  return [...alike.values()].flatMap((same) => {
    const { blocked = [], addresses } = same[0]!;
    // Another node has written these texts, so only addresses get into the script.
    const clients = spanTexts(union(blocked.flatMap((text) => parseAddressSet([text]) ?? [])));
    const matches = (["ip", "ip6"] as const).flatMap((family) => {
      const isOfFamily = (text: string): boolean => text.includes(":") === (family === "ip6");
      const from = clients.filter(isOfFamily);
      const at = addresses?.filter(isOfFamily);
      if (from.length === 0 || at?.length === 0) return [];
      return `${at ? `${family} daddr ${setOf(at)} ` : ""}${family} saddr ${setOf(from)}`;
    });
    return dropping(same, matches);
  });
}

function dropping(limits: readonly PortLimit[], clients: readonly string[]): string[] {
  return PROTOCOLS.flatMap((protocol) => {
    const ports = targetElements(
      limits.filter((limit) => limit.protocol === protocol)
        .map(({ published, count = 1 }) => ({ target: published, count })),
    );
    if (ports.length === 0) return [];
    return clients.map((match) => `${protocol} dport ${setOf(ports)} ${match} drop`);
  });
}

/** The limit for all its ports except the `spared` ones. */
export function withoutPorts(limit: PortLimit, spared: readonly number[]): PortLimit[] {
  const end = limit.published + (limit.count ?? 1);
  const gaps = spared.filter((port) => port >= limit.published && port < end).sort((a, b) => a - b);
  const parts: PortLimit[] = [];
  let published = limit.published;
  for (const gap of [...gaps, end]) {
    if (gap > published) parts.push({ ...limit, published, count: gap - published });
    published = gap + 1;
  }
  return parts;
}
