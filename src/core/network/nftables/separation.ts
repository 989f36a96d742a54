/** Tasks of all stacks share the mesh's network. These rules keep them apart. */
import { intToIPv4, parseCidr } from "../../../base/cidr.ts";
import { macOf } from "../../../model/networks/network.ts";
import { OWN_MARKS } from "../balancing/ipvs.ts";
import type { DesiredState } from "../desired.ts";
import {
  baseChain,
  type Chain,
  chain,
  lookUp,
  type NamedSet,
  namedSet,
  type Rule,
  rule,
  setOf,
  verdictMap,
} from "./table.ts";

/** The end of a match that compares a MAC address with those of a subnet. */
export function macInSubnet(subnet: string, operator: "==" | "!=" = "=="): string {
  const { first, length } = parseCidr(subnet)!;
  const mask = macOf(intToIPv4(2 ** 32 - 2 ** (32 - length))).replace("02:42", "ff:ff");
  return `& ${mask} ${operator} ${macOf(intToIPv4(first))}`;
}

/**
 * Rules for the bridge family that drop frames between tasks. They run before any translation, so a
 * task can still use published ports. They recognise the network by its addresses, because not
 * every kernel can match a bridge's name.
 */
export function betweenTasks(
  { networks, companions = new Map() }: DesiredState,
): (string | Rule)[] {
  const mesh = networks.find(({ ingress }) => ingress);
  if (!mesh?.nodes) return [];
  const { subnet, vxlan, nodes, vips } = mesh;
  const inNetwork = macInSubnet(subnet);
  const noTasks = namedSet("no-tasks", "ipv4_addr", [...nodes, ...vips]);
  const toTask = rule`ip daddr ${subnet} ip daddr != ${noTasks}`;
  const toOthers = `ether daddr != ${setOf(nodes.map(macOf))}`;
  return [
    ...lookUp(`ether daddr ${inNetwork} ether saddr vmap`, companionMap(companions)),
    rule`iifname "veth*" ${toTask} drop`,
    // A task also accepts IPv6, broadcasts, and packets for its addresses on other networks.
    `iifname "veth*" ether daddr ${inNetwork} ${toOthers} drop`,
    `iifname "veth*" ether saddr ${inNetwork} ${toOthers} ether type != arp drop`,
    // A node whose kernel cannot filter bridges passes on everything that its tasks send.
    rule`iifname "${vxlan}" ip saddr ${subnet} ip saddr != ${setOf(nodes)} ${toTask} drop`,
  ];
}

/** Leads each sender to a chain that accepts its frames to the tasks of its other networks. */
function companionMap(companions: ReadonlyMap<string, readonly string[]>): NamedSet {
  return chainsByTask(
    "companions-of",
    { type: "ether_addr", textOf: macOf },
    [...companions].flatMap(([networkId, addresses]) => {
      // A named set would cost each audit a call of `nft` (see `nftListings`).
      const group = chain(`companions-${networkId}`, [
        `ether daddr ${setOf(addresses.map(macOf))} accept`,
      ]);
      return addresses.map((address) => [address, rule`jump ${group}`] as const);
    }),
  );
}

/** A verdict map from each task to a chain with the rules that are given with its address. */
function chainsByTask(
  name: string,
  key: { readonly type: string; readonly textOf: (address: string) => string },
  rules: readonly (readonly [address: string, rule: string | Rule])[],
): NamedSet {
  const entries = [...Map.groupBy(rules, ([address]) => address)].map(([address, own]) =>
    [
      key.textOf(address),
      chain(`${name}-${address.replaceAll(".", "-")}`, own.map(([, one]) => one)),
    ] as const
  );
  return verdictMap(name, key.type, "jump", entries);
}

/** The chain that lets programs of this node open connections to declared ports only. */
export function declaredChain({ networks, openings = [] }: DesiredState): Chain[] {
  const { bridge, subnet, nodes } = networks.find(({ ingress }) => ingress) ?? {};
  if (!nodes) return [];
  const singles = [...Map.groupBy(openings, ({ protocol }) => protocol)].flatMap(
    ([protocol, own]) => {
      const pairs = own.flatMap(({ ports, addresses }) =>
        ports.filter((port) => typeof port === "number").flatMap((port) =>
          addresses.map((address) => `${address} . ${port}`)
        )
      );
      return lookUp(
        `ip daddr . ${protocol} dport`,
        namedSet(`declared-${protocol}`, "ipv4_addr . inet_service", pairs),
        "accept",
      );
    },
  );
  // Before Linux 5.6, a set of pairs cannot hold ranges.
  const ranges = chainsByTask(
    "ranges-of",
    { type: "ipv4_addr", textOf: String },
    openings.flatMap(({ protocol, ports, addresses }) =>
      ports.filter((port) => typeof port === "string").flatMap((range) =>
        addresses.map((address) => [address, `${protocol} dport ${range} accept`] as const)
      )
    ),
  );
  return [baseChain("declared", "filter hook output priority -10", [
    `oifname != "${bridge}" accept`,
    "ct state != new accept",
    // Conntrack also calls an open connection new after it has lost its entry.
    "tcp flags & (syn | ack) != syn accept",
    // The load balancer has chosen the port of these connections.
    "ct status dnat accept",
    `meta mark & ${OWN_MARKS.mask} == ${OWN_MARKS.value} accept`,
    ...singles,
    ...lookUp("ip daddr vmap", ranges),
    // A reset lets a proxy that still knows a removed task try another one at once.
    `ip daddr ${subnet} ip daddr != ${setOf(nodes)} meta l4proto tcp reject with tcp reset`,
    `ip daddr ${subnet} ip daddr != ${setOf(nodes)} meta l4proto { udp, sctp } drop`,
  ])];
}
