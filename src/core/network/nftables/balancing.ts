/** The rules that lead virtual addresses and published ports to tasks, and the answers back. */
import type {
  MeshKind,
  PublishedServer,
  RealServer,
  VirtualServer,
} from "../balancing/balancer.ts";
import type { DesiredState } from "../desired.ts";
import { OWN_MARKS, portMark, vipMarks } from "../balancing/ipvs.ts";
import { isLoopback } from "../../../model/ports/port_addresses.ts";
import { isIPv4 } from "../../../base/addresses.ts";
import { intToIPv4, parseCidr } from "../../../base/cidr.ts";
import { spanText } from "../../../model/ports/port_ranges.ts";
import { serverKey } from "../port_spans.ts";
import { bridgeSet, chainsByBridge, chainsBySpan, subnetSet } from "./network_sets.ts";
import {
  baseChain,
  type Chain,
  chain,
  lookUp,
  namedMap,
  namedSet,
  type Rule,
  rule,
  setOf,
  verdictMap,
} from "./table.ts";

type Protocol = PublishedServer["protocol"];

const PROTOCOLS: readonly Protocol[] = ["tcp", "udp", "sctp"];
/** Protocols whose packets have a CRC instead of a checksum. */
const WITH_CRC: readonly Protocol[] = ["sctp"];
const WITHOUT_CRC: readonly Protocol[] = ["tcp", "udp"];
/**
 * Matches packets from containers, which arrive on a bridge. There are two harmless false
 * positives: outside packets on a veth device, if this machine is itself a container; and outside
 * clients, if the machine's own network interface is a bridge.
 */
const FROM_CONTAINERS = 'meta iifkind { "bridge", "veth" }';
const LOCALHOST = "127.0.0.0/8";
const PORT = { type: "inet_service", textOf: String };
const ADDRESS = { type: "ipv4_addr", textOf: intToIPv4 };

const hex = (value: number) => `0x${value.toString(16)}`;
export const HAS_OWN_MARK = `meta mark & ${hex(OWN_MARKS.mask)} == ${hex(OWN_MARKS.value)}`;

/** @param routed bridges whose packets the engine does not masquerade */
export function balancingChains(
  state: DesiredState,
  mesh: MeshKind,
  routed: ReadonlySet<string>,
): Chain[] {
  const postrouting = postroutingChain(state, mesh, routed);
  return mesh === "nftables"
    ? [...natChains(state), postrouting]
    : [...markChains(state), ...besideIpvs(state), postrouting, unmarkChain(state)];
}

/**
 * Names the chain after its virtual address, because the address is unique on the node and easy to
 * read.
 */
function balancerChain(server: VirtualServer): Chain {
  const reals = server.reals.filter(({ weight }) => weight > 0);
  const choice = reals.map(({ address }, i) => `${i} : ${address}`).join(", ");
  return chain(`vip-${server.address.replaceAll(".", "-")}`, [
    reals.length === 1
      ? `dnat to ${reals[0]!.address}`
      : `dnat to numgen inc mod ${reals.length} map { ${choice} }`,
  ], commentOf(server));
}

function publishedChain(server: PublishedServer): Chain {
  const reals = server.reals.filter(({ weight }) => weight > 0);
  const choice = reals.map(({ address }, i) => `${i} : ${address} . ${server.target}`).join(", ");
  return chain(`port-${serverKey(server).replace(/\W/g, "-")}`, [
    server.count
      ? `meta l4proto ${server.protocol} dnat to ${rangeTarget(server, reals)}`
      : reals.length === 1
      ? `meta l4proto ${server.protocol} dnat to ${reals[0]!.address}:${server.target}`
      : `meta l4proto ${server.protocol} dnat ip addr . port to numgen inc mod ${reals.length} map { ${choice} }`,
  ], commentOf(server));
}

const commentOf = ({ name }: VirtualServer | PublishedServer): string =>
  `comment "${name.replace(/[^\w.-]/g, "_")}";`;

/**
 * Where the ports of a range lead. Without a port, the kernel keeps the one that the client asked
 * for. nftables cannot add to a port, so a range with other targets needs a map.
 */
function rangeTarget(
  { protocol, published, target, count = 1 }: PublishedServer,
  reals: readonly RealServer[],
): string {
  const choice = setOf(reals.map(({ address }, i) => `${i} : ${address}`));
  const task = reals.length === 1
    ? reals[0]!.address
    : `numgen inc mod ${reals.length} map ${choice}`;
  if (published === target) return task;
  const ports = Array.from({ length: count }, (_, i) => `${published + i} : ${target + i}`);
  return `${task} : ${protocol} dport map ${setOf(ports)}`;
}

/**
 * Returns the virtual addresses or published ports that have at least one task accepting new
 * connections.
 */
function served<T extends VirtualServer | PublishedServer>(servers: readonly T[]): T[] {
  return servers.filter(({ reals }) => reals.some(({ weight }) => weight > 0));
}

/**
 * Returns an expression that matches packets to any of the node's addresses, except its addresses
 * on overlay networks. The node's name server listens on the overlay addresses. Without the
 * exception, a service that publishes port 53 would receive the containers' DNS queries.
 */
export function atNode(networks: DesiredState["networks"], without?: string): Rule {
  const others = rule`ip daddr != ${subnetSet(networks)} fib daddr type local`;
  return without ? rule`ip daddr != ${without} ${others}` : others;
}

function natChains({ networks, balancers, published }: DesiredState): Chain[] {
  const vips = served(balancers).map((server) => ({ ...server, to: balancerChain(server) }));
  const inside = vips.map((s) => [`"${s.bridge}" . ${s.address}`, s.to] as const);
  const own = vips.map((s) => [s.address, s.to] as const);
  const meshed = portRules(atNode(networks), published, PROTOCOLS);
  return [
    baseChain("prerouting", "nat hook prerouting priority -110", [
      ...lookUp(
        "iifname . ip daddr vmap",
        verdictMap("vips-in", "ifname . ipv4_addr", "goto", inside),
      ),
      ...meshed,
      ...boundRules(networks, published, "prerouting"),
    ]),
    baseChain("output", "nat hook output priority -110", [
      ...boundRules(networks, published, "output"),
      ...lookUp("ip daddr vmap", verdictMap("vips-out", "ipv4_addr", "goto", own)),
      ...meshed,
    ]),
  ];
}

/**
 * Returns the chains that mark packets for IPVS to load-balance. These chains run before IPVS,
 * which sees the packets in the input and output hooks.
 */
function markChains({ networks, balancers, published }: DesiredState): Chain[] {
  const vips = balancers.filter(({ reals }) => reals.length > 0);
  const marks = vipMarks(balancers);
  const of = (address: string) => hex(marks.get(address) ?? 0);
  const inside = vips.map((s) => [`"${s.bridge}" . ${s.address}`, of(s.address)] as const);
  const own = vips.map((s) => [s.address, of(s.address)] as const);
  const held = published.filter(({ reals }) => reals.length > 0);
  const here = atNode(networks, LOCALHOST);
  const marked = (protocol: Protocol): Rule[] => {
    const ports = plainPorts(held, protocol).map((s) => [s.published, hex(portMark(s))] as const);
    return lookUp(
      rule`${here} meta mark set ${protocol} dport map`,
      namedMap(`marks-${protocol}`, "inet_service : mark", ports),
    );
  };
  return [
    baseChain("mark-in", "filter hook prerouting priority -150", [
      ...lookUp(
        "meta mark set iifname . ip daddr map",
        namedMap("marks-in", "ifname . ipv4_addr : mark", inside),
      ),
      ...WITHOUT_CRC.flatMap(marked),
      // To leave SCTP packets from containers unmarked, return early. A negated match ("not from a
      // container") would not work: physical interfaces have no `iifkind`, so their packets match
      // neither the test nor its negation.
      ...WITH_CRC.flatMap(marked).flatMap((marking) => [
        `${FROM_CONTAINERS} meta l4proto ${setOf(WITH_CRC)} return`,
        marking,
      ]),
    ]),
    baseChain("mark-out", "route hook output priority -150", [
      ...lookUp("meta mark set ip daddr map", namedMap("marks-out", "ipv4_addr : mark", own)),
      ...WITHOUT_CRC.flatMap(marked),
    ]),
  ];
}

/**
 * Rules for the connections that nftables must translate even in IPVS mode:
 * - Clients on 127.0.0.1, because IPVS forwards nothing from there.
 * - SCTP from this machine and its containers, whose packets have no CRC yet. IPVS computes the CRC
 *   but leaves the packet flagged as needing one. The kernel then writes a CRC over the VXLAN
 *   frame's checksum, and no node accepts the frame (seen with Linux 6.1).
 * - Ports that the owner's firewall can judge only in `FORWARD`. They keep their mark and their
 *   service in IPVS, so that open connections outlast a change of the way.
 */
function besideIpvs({ networks, published, forwarded }: DesiredState): Chain[] {
  const guarded = published.filter((server) => forwarded?.has(serverKey(server)));
  const here = atNode(networks, LOCALHOST);
  return [
    baseChain("prerouting", "nat hook prerouting priority -110", [
      ...boundRules(networks, published, "prerouting"),
      ...portRules(rule`${FROM_CONTAINERS} ${here}`, published, WITH_CRC),
      ...portRules(here, guarded, PROTOCOLS, "forwarded"),
    ]),
    baseChain("output", "nat hook output priority -110", [
      ...boundRules(networks, published, "output"),
      ...portRules(rule`ip daddr ${LOCALHOST}`, published, PROTOCOLS),
      ...portRules(here, published, WITH_CRC),
    ]),
  ];
}

/**
 * Rules for ports with addresses and for ranges, with either backend. Loopback addresses count only
 * for the node's own packets, because a neighbour can send a frame with any destination.
 */
function boundRules(
  networks: DesiredState["networks"],
  published: readonly PublishedServer[],
  hook: "prerouting" | "output",
): Rule[] {
  const addressesOf = ({ addresses = [] }: PublishedServer): string[] =>
    addresses.filter((address) => isIPv4(address) && (hook === "output" || !isLoopback(address)));
  const here = atNode(networks);
  const singles = PROTOCOLS.flatMap((protocol) => {
    const choice = served(published).filter((one) => one.protocol === protocol && !one.count)
      .flatMap((server) =>
        addressesOf(server).map((address) =>
          [`${address} . ${server.published}`, publishedChain(server)] as const
        )
      );
    return lookUp(
      rule`${here} ip daddr . ${protocol} dport vmap`,
      verdictMap(`bound-${hook}-${protocol}`, "ipv4_addr . inet_service", "goto", choice),
    );
  });
  const ranges = PROTOCOLS.flatMap((protocol) => {
    const spans = served(published).flatMap((server) => {
      const { published: first, count, except, addresses } = server;
      if (server.protocol !== protocol || !count) return [];
      if (addresses && addressesOf(server).length === 0) return [];
      const asked = [
        `${protocol} dport ${spanText(first, count)}`,
        ...(except ? [`${protocol} dport != ${setOf(except)}`] : []),
        ...(addresses ? [`ip daddr ${setOf(addressesOf(server))}`] : []),
      ].join(" ");
      const at = hook === "prerouting" ? atNode(networks, LOCALHOST) : here;
      return [{ first, count, rules: [rule`${asked} ${at} goto ${publishedChain(server)}`] }];
    });
    return lookUp(
      `${protocol} dport vmap`,
      chainsBySpan(`ranges-${hook}-${protocol}`, PORT, spans),
    );
  });
  return [...singles, ...ranges];
}

/** The single ports that answer at all of the node's addresses. */
const plainPorts = (published: readonly PublishedServer[], protocol: Protocol): PublishedServer[] =>
  published.filter((one) => one.protocol === protocol && !one.addresses && !one.count);

/** The rules for published ports: one map look-up for each protocol in use. */
function portRules(
  match: Rule,
  published: readonly PublishedServer[],
  protocols: readonly Protocol[],
  name = "ports",
): Rule[] {
  return protocols.flatMap((protocol) => {
    const ports = plainPorts(served(published), protocol)
      .map((server) => [server.published, publishedChain(server)] as const);
    return lookUp(
      rule`${match} ${protocol} dport vmap`,
      verdictMap(`${name}-${protocol}`, "inet_service", "goto", ports),
    );
  });
}

/**
 * Applies source NAT to packets sent to tasks, so that replies come back through this node. A
 * client would reject replies from any other address. The engine translates its own ports to the
 * same tasks, and those connections keep their source.
 */
function postroutingChain(
  { networks, published }: DesiredState,
  mesh: MeshKind,
  routed: ReadonlySet<string>,
): Chain {
  const toTasks = chainsByBridge("into", networks, ({ subnet, gateway, ingress }) => {
    const hide = `ip daddr ${subnet} snat to ${gateway}`;
    return [
      ...mesh === "ipvs" ? [`${HAS_OWN_MARK} ${hide}`] : [],
      // A virtual address lies in its network's subnet.
      `ct status dnat ct original ip daddr ${subnet} ${hide}`,
      ...ingress ? ofMeshPorts(published, hide) : [],
    ];
  });
  // Masquerade the packets that the engine does not masquerade itself: those from internal
  // networks, and those from networks for which the engine's `default-network-opts` turn
  // masquerading off.
  const outbound = networks.flatMap(({ bridge, subnet, internal, leaving }) => {
    const from = internal ? leaving : routed.has(bridge) ? [subnet] : [];
    if (from.length === 0) return [];
    const { first, length } = parseCidr(subnet)!;
    const rules = [`oifname != "${bridge}" ip saddr ${setOf(from)} masquerade`];
    return [{ first, count: 2 ** (32 - length), rules }];
  });
  return baseChain("postrouting", "nat hook postrouting priority 90", [
    ...keptSources(networks, published, mesh),
    rule`oifname vmap ${toTasks}`,
    ...lookUp("ip saddr vmap", chainsBySpan("leaving", ADDRESS, outbound)),
  ]);
}

/** Rules that apply `action` to the translated connections whose client asked a port of the mesh. */
function ofMeshPorts(published: readonly PublishedServer[], action: string): Rule[] {
  return PROTOCOLS.flatMap((protocol) => {
    const asked = `ct status dnat meta l4proto ${protocol} ct original proto-dst`;
    const own = published.filter((one) => one.protocol === protocol);
    const singles = own.filter(({ count }) => !count).map((one) => one.published);
    const ranges = own.flatMap(({ published: first, count }) =>
      count ? [{ first, count, rules: [action] }] : []
    );
    return [
      ...lookUp(asked, namedSet(`meshed-${protocol}`, "inet_service", singles), action),
      ...lookUp(`${asked} vmap`, chainsBySpan(`meshed-ranges-${protocol}`, PORT, ranges)),
    ];
  });
}

/**
 * Returns a chain that removes fleet's firewall mark from packets on their way to a task. VXLAN and
 * ESP frames inherit the mark of the packet that they carry. If the mark stayed, IPVS would
 * load-balance these frames, too.
 */
function unmarkChain({ networks }: DesiredState): Chain {
  // With this priority, the chain runs after all source NAT rules, which still need the mark.
  return baseChain("unmark", "filter hook postrouting priority 110", [
    rule`oifname ${bridgeSet(networks)} ${HAS_OWN_MARK} meta mark set 0`,
  ]);
}

/**
 * Returns rules that exempt connections from source NAT, for published ports that are configured to
 * keep the client's address. Clients on overlay networks get no exemption, because tasks would
 * reply to them directly instead of through this node.
 */
function keptSources(
  networks: DesiredState["networks"],
  published: readonly PublishedServer[],
  mesh: MeshKind,
): Rule[] {
  const outside = rule`ip saddr != ${LOCALHOST} ip saddr != ${subnetSet(networks)}`;
  const kept = published.filter(({ source, addresses }) =>
    source !== undefined && (addresses?.some(isIPv4) ?? true)
  );
  const marks = kept.filter(({ count }) => mesh === "ipvs" && !count).map(portMark).map(hex);
  const translated = kept.filter(({ addresses, count, protocol }) =>
    mesh === "nftables" || addresses || count || WITH_CRC.includes(protocol)
  );
  return [
    ...lookUp(rule`${outside} meta mark`, namedSet("kept-marks", "mark", marks), "accept"),
    ...PROTOCOLS.flatMap((protocol) => {
      const asked = `meta l4proto ${protocol} ct original proto-dst`;
      const spans = translated.filter((one) => one.protocol === protocol).map(
        ({ published: first, count = 1, addresses }) => {
          const at = addresses ? ` ct original ip daddr ${setOf(addresses.filter(isIPv4))}` : "";
          return { first, count, rules: [`${asked} ${spanText(first, count)}${at} accept`] };
        },
      );
      return lookUp(
        rule`${outside} ct status dnat ${asked} vmap`,
        chainsBySpan(`kept-${protocol}`, PORT, spans),
      );
    }),
  ];
}
