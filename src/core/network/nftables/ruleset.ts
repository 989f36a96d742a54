import type {
  MeshKind,
  PublishedServer,
  RealServer,
  VirtualServer,
} from "../balancing/balancer.ts";
import type { DesiredState } from "../desired.ts";
import { OWN_MARKS, portMark, vipMarks } from "../balancing/ipvs.ts";
import { namePortChains } from "./name_port.ts";
import { declaredChain, setOf } from "./separation.ts";
import { isLoopback } from "../../../model/port_addresses.ts";
import { isIPv4 } from "../../../base/addresses.ts";
import { TUNNEL_DEVICE } from "../../../model/tunnel.ts";
import { spanText } from "../../../model/port_ranges.ts";
import { serverKey } from "../port_spans.ts";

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

/** Name of fleet's tables in the host's nftables. */
export const TABLE = "fleet";

/**
 * The rules of this node as a script for `nft -f`, which applies them in one transaction. The rules
 * implement virtual addresses and published ports, and restrict what containers on overlay networks
 * can reach.
 *
 * A task that is no longer in the rules drains: it gets no new connections, but keeps its existing
 * ones. This works because conntrack or IPVS remembers each connection's task.
 *
 * @param routed bridges whose packets the engine does not masquerade
 */
export function nftRuleset(
  state: DesiredState,
  mesh: MeshKind = "nftables",
  routed: ReadonlySet<string> = new Set(),
): string {
  const lines = [`table ip ${TABLE}`, `delete table ip ${TABLE}`];
  if (state.networks.length === 0) return lines.join("\n") + "\n";
  lines.push(
    `table ip ${TABLE} {`,
    ...(mesh === "nftables" ? balancerChains(state.balancers) : []),
    ...publishedChains(state.published),
    ...(mesh === "nftables" ? natChains(state) : [...markChains(state), ...besideIpvs(state)]),
    ...postroutingChain(state, mesh, routed),
    ...(mesh === "ipvs" ? unmarkChain(state) : []),
    ...filterChains(state),
    ...namePortChains(state.networks),
    ...declaredChain(state),
    "}",
  );
  return lines.join("\n") + "\n";
}

function balancerChains(balancers: readonly VirtualServer[]): string[] {
  return balancers.flatMap((server) => {
    const reals = server.reals.filter(({ weight }) => weight > 0);
    if (reals.length === 0) return [];
    const choice = reals.map(({ address }, i) => `${i} : ${address}`).join(", ");
    return [
      `  chain ${chainOf(server)} {`,
      `    comment "${safe(server.name)}"`,
      reals.length === 1
        ? `    dnat to ${reals[0]!.address}`
        : `    dnat to numgen inc mod ${reals.length} map { ${choice} }`,
      "  }",
    ];
  });
}

function publishedChains(published: readonly PublishedServer[]): string[] {
  return published.flatMap((server) => {
    const reals = server.reals.filter(({ weight }) => weight > 0);
    if (reals.length === 0) return [];
    const choice = reals.map(({ address }, i) => `${i} : ${address} . ${server.target}`).join(", ");
    return [
      `  chain ${publishedChain(server)} {`,
      `    comment "${safe(server.name)}"`,
      server.count
        ? `    meta l4proto ${server.protocol} dnat to ${rangeTarget(server, reals)}`
        : reals.length === 1
        ? `    meta l4proto ${server.protocol} dnat to ${reals[0]!.address}:${server.target}`
        : `    meta l4proto ${server.protocol} dnat ip addr . port to numgen inc mod ${reals.length} map { ${choice} }`,
      "  }",
    ];
  });
}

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
function atNode(networks: DesiredState["networks"], without?: string): string {
  const left = [...(without ? [without] : []), ...networks.map(({ subnet }) => subnet)];
  return `ip daddr != { ${left.join(", ")} } fib daddr type local`;
}

function natChains({ networks, balancers, published }: DesiredState): string[] {
  const vips = served(balancers);
  // One look-up instead of one rule for each virtual address: there may be thousands.
  const inside = vips.map((s) => `"${s.bridge}" . ${s.address} : goto ${chainOf(s)}`);
  const own = vips.map((s) => `${s.address} : goto ${chainOf(s)}`);
  const here = atNode(networks);
  const meshed = portRules(published, "vmap", (server) => `goto ${publishedChain(server)}`);
  return [
    "  chain prerouting {",
    "    type nat hook prerouting priority -110; policy accept;",
    ...(vips.length > 0 ? [`    iifname . ip daddr vmap { ${inside.join(", ")} }`] : []),
    ...meshed.map((rule) => `    ${here} ${rule}`),
    ...boundRules(networks, published, "prerouting"),
    "  }",
    "  chain output {",
    "    type nat hook output priority -110; policy accept;",
    ...boundRules(networks, published, "output"),
    ...(vips.length > 0 ? [`    ip daddr vmap { ${own.join(", ")} }`] : []),
    ...meshed.map((rule) => `    ${here} ${rule}`),
    "  }",
  ];
}

/**
 * Returns the chains that mark packets for IPVS to load-balance. These chains run before IPVS,
 * which sees the packets in the input and output hooks.
 */
function markChains({ networks, balancers, published }: DesiredState): string[] {
  const vips = balancers.filter(({ reals }) => reals.length > 0);
  const marks = vipMarks(balancers);
  const of = (address: string) => hex(marks.get(address) ?? 0);
  const inside = vips.map((s) => `"${s.bridge}" . ${s.address} : ${of(s.address)}`);
  const own = vips.map((s) => `${s.address} : ${of(s.address)}`);
  const held = published.filter(({ reals }) => reals.length > 0);
  const marked = (protocols: readonly Protocol[]) =>
    portRules(held, "map", (server) => hex(portMark(server)), protocols);
  const here = atNode(networks, LOCALHOST);
  return [
    "  chain mark-in {",
    "    type filter hook prerouting priority -150; policy accept;",
    ...(vips.length > 0
      ? [`    meta mark set iifname . ip daddr map { ${inside.join(", ")} }`]
      : []),
    ...marked(WITHOUT_CRC).map((rule) => `    ${here} meta mark set ${rule}`),
    // To leave SCTP packets from containers unmarked, return early. A negated match ("not from a
    // container") would not work: physical interfaces have no `iifkind`, so their packets match
    // neither the test nor its negation.
    ...marked(WITH_CRC).flatMap((rule) => [
      `    ${FROM_CONTAINERS} meta l4proto { ${WITH_CRC.join(", ")} } return`,
      `    ${here} meta mark set ${rule}`,
    ]),
    "  }",
    "  chain mark-out {",
    "    type route hook output priority -150; policy accept;",
    ...(vips.length > 0 ? [`    meta mark set ip daddr map { ${own.join(", ")} }`] : []),
    ...marked(WITHOUT_CRC).map((rule) => `    ${here} meta mark set ${rule}`),
    "  }",
  ];
}

/**
 * Rules for the two kinds of connections that nftables must translate even in IPVS mode:
 * - Clients on 127.0.0.1, because IPVS forwards nothing from there.
 * - SCTP from this machine and its containers, whose packets have no CRC yet. IPVS computes the CRC
 *   but leaves the packet flagged as needing one. The kernel then writes a CRC over the VXLAN
 *   frame's checksum, and no node accepts the frame (seen with Linux 6.1).
 */
function besideIpvs({ networks, published }: DesiredState): string[] {
  const led = (protocols: readonly Protocol[]) =>
    portRules(published, "vmap", (server) => `goto ${publishedChain(server)}`, protocols);
  const here = atNode(networks, LOCALHOST);
  return [
    "  chain prerouting {",
    "    type nat hook prerouting priority -110; policy accept;",
    ...boundRules(networks, published, "prerouting"),
    ...led(WITH_CRC).map((rule) => `    ${FROM_CONTAINERS} ${here} ${rule}`),
    "  }",
    "  chain output {",
    "    type nat hook output priority -110; policy accept;",
    ...boundRules(networks, published, "output"),
    ...led(PROTOCOLS).map((rule) => `    ip daddr ${LOCALHOST} ${rule}`),
    ...led(WITH_CRC).map((rule) => `    ${here} ${rule}`),
    "  }",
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
): string[] {
  const addressesOf = ({ addresses = [] }: PublishedServer): string[] =>
    addresses.filter((address) => isIPv4(address) && (hook === "output" || !isLoopback(address)));
  const singles = PROTOCOLS.flatMap((protocol) => {
    const choice = served(published).filter((one) => one.protocol === protocol && !one.count)
      .flatMap((server) =>
        addressesOf(server).map((address) =>
          `${address} . ${server.published} : goto ${publishedChain(server)}`
        )
      );
    if (choice.length === 0) return [];
    return [`    ${atNode(networks)} ip daddr . ${protocol} dport vmap { ${choice.join(", ")} }`];
  });
  const ranges = served(published).filter(({ count }) => count).flatMap((server) => {
    const { protocol, published, count, except, addresses } = server;
    if (addresses && addressesOf(server).length === 0) return [];
    return "    " + [
      `${protocol} dport ${spanText(published, count)}`,
      ...(except ? [`${protocol} dport != ${setOf(except)}`] : []),
      ...(addresses ? [`ip daddr ${setOf(addressesOf(server))}`] : []),
      atNode(networks, hook === "prerouting" ? LOCALHOST : undefined),
      `goto ${publishedChain(server)}`,
    ].join(" ");
  });
  return [...singles, ...ranges];
}

/** The rules for published ports: one map look-up for each protocol in use. */
function portRules(
  published: readonly PublishedServer[],
  word: "map" | "vmap",
  value: (server: PublishedServer) => string,
  protocols: readonly Protocol[] = PROTOCOLS,
): string[] {
  return protocols.flatMap((protocol) => {
    const ports = (word === "vmap" ? served(published) : published).filter((server) =>
      server.protocol === protocol && !server.addresses && !server.count
    );
    if (ports.length === 0) return [];
    const choice = ports.map((server) => `${server.published} : ${value(server)}`).join(", ");
    return [`${protocol} dport ${word} { ${choice} }`];
  });
}

/**
 * Applies source NAT to packets sent to tasks, so that replies come back through this node. A
 * client would reject replies from any other address.
 */
function postroutingChain(
  { networks, published }: DesiredState,
  mesh: MeshKind,
  routed: ReadonlySet<string>,
): string[] {
  const to = ({ subnet, gateway }: DesiredState["networks"][number]) =>
    `ip daddr ${subnet} snat to ${gateway}`;
  return [
    "  chain postrouting {",
    "    type nat hook postrouting priority 90; policy accept;",
    ...keptSources(networks, published, mesh),
    ...networks.flatMap((network) => [
      `    oifname "${network.bridge}" ct status dnat ${to(network)}`,
      ...(mesh === "ipvs"
        ? [
          `    oifname "${network.bridge}" meta mark & ${hex(OWN_MARKS.mask)} == ${
            hex(OWN_MARKS.value)
          } ${to(network)}`,
        ]
        : []),
    ]),
    // Masquerade the packets that the engine does not masquerade itself: those from internal
    // networks, and those from networks for which the engine's `default-network-opts` turn
    // masquerading off.
    ...networks.flatMap(({ bridge, subnet, internal, leaving }) => {
      const from = internal ? leaving : routed.has(bridge) ? [subnet] : [];
      return from.length > 0
        ? [`    oifname != "${bridge}" ip saddr { ${from.join(", ")} } masquerade`]
        : [];
    }),
    "  }",
  ];
}

/**
 * Returns a chain that removes fleet's firewall mark from packets on their way to a task. VXLAN and
 * ESP frames inherit the mark of the packet that they carry. If the mark stayed, IPVS would
 * load-balance these frames, too.
 */
function unmarkChain({ networks }: DesiredState): string[] {
  const bridges = networks.map(({ bridge }) => `"${bridge}"`).join(", ");
  const own = `meta mark & ${hex(OWN_MARKS.mask)} == ${hex(OWN_MARKS.value)}`;
  return [
    "  chain unmark {",
    // With this priority, the chain runs after all source NAT rules, which still need the mark.
    "    type filter hook postrouting priority 110; policy accept;",
    `    oifname { ${bridges} } ${own} meta mark set 0`,
    "  }",
  ];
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
): string[] {
  const subnets = [...networks.map(({ subnet }) => subnet), LOCALHOST].join(", ");
  return published.filter(({ source }) => source !== undefined).flatMap((server) => {
    const addresses = server.addresses?.filter(isIPv4);
    if (addresses?.length === 0) return [];
    const byNft = `ct status dnat meta l4proto ${server.protocol} ct original proto-dst ${
      spanText(server.published, server.count)
    }${addresses ? ` ct original ip daddr ${setOf(addresses)}` : ""}`;
    const which = [
      ...(mesh === "ipvs" && !server.count ? [`meta mark ${hex(portMark(server))}`] : []),
      ...(mesh === "nftables" || server.addresses || server.count ||
          WITH_CRC.includes(server.protocol)
        ? [byNft]
        : []),
    ];
    return which.map((one) => `    ip saddr != { ${subnets} } ${one} accept`);
  });
}

const hex = (value: number) => `0x${value.toString(16)}`;

function filterChains({ networks, balancers, peers: all, facts }: DesiredState): string[] {
  // `ipv6.ts` guards a data path over IPv6.
  const peers = all.filter(isIPv4);
  const idle = balancers.filter(({ reals }) => !reals.some(({ weight }) => weight > 0));
  const bridges = networks.map(({ bridge }) => `"${bridge}"`).join(", ");
  const subnets = networks.map(({ subnet }) => subnet).join(", ");
  const nodes = [facts.dataPathAddr, ...peers].filter(isIPv4).join(", ");
  const ports = `{ ${[...new Set(networks.map(({ port }) => port))].join(", ")} }`;
  const sealed = new Set(networks.filter(({ encryption }) => encryption).map(({ port }) => port));
  return [
    // A container reaches no network but its own. A set of all subnets in each network's rule would
    // grow with the square of their number.
    "  chain own-network {",
    ...networks.map(({ bridge, subnet }) => `    ip daddr ${subnet} iifname "${bridge}" return`),
    "    drop",
    "  }",
    // With this priority, the chain runs before any NAT, so the rules see the original destination
    // address.
    "  chain isolate {",
    "    type filter hook prerouting priority -160; policy accept;",
    `    iifname { ${bridges} } ip daddr { ${subnets} } jump own-network`,
    ...networks.filter(({ internal }) => internal).map((network) =>
      `    iifname "${network.bridge}" ${
        unless("saddr", network)
      }ip daddr != ${network.subnet} ip daddr != 255.255.255.255 drop`
    ),
    // The routing mesh's bridge accepts loopback addresses (`route_localnet`), because connections
    // from this node to 127.0.0.1 may be forwarded through the bridge. Containers must not use this
    // setting to reach the node's loopback interface.
    ...networks.filter(({ ingress }) => ingress).map((network) =>
      `    iifname "${network.bridge}" ip daddr 127.0.0.0/8 drop`
    ),
    // Containers must not reach the managers, neither on this node nor on others. The rules test
    // the port first, so most packets between containers skip the address lookup.
    `    iifname { ${bridges} } tcp dport ${facts.apiPort} fib daddr type local drop`,
    ...(nodes
      ? [`    iifname { ${bridges} } tcp dport ${facts.apiPort} ip daddr { ${nodes} } drop`]
      : []),
    "  }",
    "  chain input {",
    "    type filter hook input priority -10; policy accept;",
    // Only other nodes may send VXLAN frames. A container could forge a node's address, so all
    // frames from containers are dropped.
    `    iifname { ${bridges} } udp dport ${ports} drop`,
    ...(peers.length > 0
      ? [`    udp dport ${ports} ip saddr != { ${peers.join(", ")} } drop`]
      : [`    udp dport ${ports} drop`]),
    ...idle.map((server) =>
      `    iifname "${server.bridge}" ip daddr ${server.address} reject with icmp type port-unreachable`
    ),
    "  }",
    "  chain forward {",
    "    type filter hook forward priority -10; policy accept;",
    // A node can be the hub of a VPN, so frames between other nodes pass. A container that forges a
    // node's address fails the test of the way back.
    ...(peers.length > 0
      ? [
        `iifname != "${TUNNEL_DEVICE}" ip saddr != { ${peers.join(", ")} }`,
        "fib saddr . iif oif missing",
      ]
        .map((stranger) =>
          `    udp dport ${ports} ip daddr { ${peers.join(", ")} } ${stranger} drop`
        )
      : []),
    // The engine's own rules might allow all traffic into the mesh's network. Admit only
    // connections to published ports, which can be recognized by their translated destination
    // (DNAT).
    ...networks.filter(({ ingress }) => ingress).map(({ bridge }) =>
      `    iifname != "${bridge}" oifname "${bridge}" ct state new ct status & dnat == 0 drop`
    ),
    ...networks.filter(({ internal }) => internal).flatMap((network) => [
      `    iifname "${network.bridge}" oifname != "${network.bridge}" ${
        unless("saddr", network)
      }drop`,
      `    oifname "${network.bridge}" iifname != "${network.bridge}" ${
        unless("daddr", network)
      }drop`,
      // The containers in `leaving` reach the outside through this internal network. Let them
      // receive replies, but drop new connections from outside the network.
      ...(network.leaving.length > 0
        ? [`    oifname "${network.bridge}" iifname != "${network.bridge}" ct state new drop`]
        : []),
    ]),
    "  }",
    // Traffic on an encrypted network must never leave in plaintext, even if the kernel's IPsec
    // policies are gone.
    ...(sealed.size > 0
      ? [
        "  chain sealed {",
        "    type filter hook output priority -10; policy accept;",
        `    udp dport { ${[...sealed].join(", ")} } rt ipsec missing drop`,
        "  }",
      ]
      : []),
    "  chain quiet {",
    "    type filter hook output priority -10; policy accept;",
    // A packet to a virtual address is forwarded through the same device on which it arrived, so
    // the kernel would send an ICMP redirect to the sending container. Drop these redirects,
    // because the container must not follow them.
    `    oifname { ${bridges} } icmp type redirect drop`,
    "  }",
  ];
}

/**
 * Returns an nftables condition that exempts the addresses in `leaving` from a rule. These are the
 * containers that may reach the outside through this internal network.
 */
function unless(which: "saddr" | "daddr", { leaving }: DesiredState["networks"][number]): string {
  return leaving.length > 0 ? `ip ${which} != { ${leaving.join(", ")} } ` : "";
}

/**
 * Names the chain after its virtual address, because the address is unique on the node and easy to
 * read.
 */
function chainOf({ address }: VirtualServer): string {
  return `vip-${address.replaceAll(".", "-")}`;
}

const publishedChain = (server: PublishedServer) => `port-${serverKey(server).replace(/\W/g, "-")}`;

function safe(name: string): string {
  return name.replace(/[^\w.-]/g, "_");
}
