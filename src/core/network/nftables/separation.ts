/** Tasks of all stacks share the mesh's network. These rules keep them apart. */
import { intToIPv4, parseCidr } from "../../../base/cidr.ts";
import { macOf } from "../../../model/network.ts";
import { OWN_MARKS } from "../balancing/ipvs.ts";
import type { DesiredState } from "../desired.ts";
import { apart, baseChain, lookUp, namedSet, rule, setOf } from "./table.ts";
import type { Chain, Rule } from "./table.ts";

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
export function betweenTasks({ networks, companions = [] }: DesiredState): (string | Rule)[] {
  const mesh = networks.find(({ ingress }) => ingress);
  if (!mesh?.nodes) return [];
  const { subnet, vxlan, nodes, vips } = mesh;
  const inNetwork = macInSubnet(subnet);
  const noTasks = namedSet("no-tasks", "ipv4_addr", [...nodes, ...vips]);
  const toTask = rule`ip daddr ${subnet} ip daddr != ${noTasks}`;
  const toOthers = `ether daddr != ${setOf(nodes.map(macOf))}`;
  return [
    ...apart(
      "companions",
      companions.map((group) => setOf(group.map(macOf)))
        .map((macs) => `ether daddr ${inNetwork} ether daddr ${macs} ether saddr ${macs} accept`),
    ),
    rule`iifname "veth*" ${toTask} drop`,
    // A task also accepts IPv6, broadcasts, and packets for its addresses on other networks.
    `iifname "veth*" ether daddr ${inNetwork} ${toOthers} drop`,
    `iifname "veth*" ether saddr ${inNetwork} ${toOthers} ether type != arp drop`,
    // A node of an older version passes on everything that its tasks send.
    rule`iifname "${vxlan}" ip saddr ${subnet} ip saddr != ${setOf(nodes)} ${toTask} drop`,
  ];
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
  const ranges = openings.flatMap(({ protocol, ports, addresses }) =>
    ports.filter((port) => typeof port === "string")
      .map((range) => `ip daddr ${setOf(addresses)} ${protocol} dport ${range} accept`)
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
    ...apart("declared-ranges", ranges),
    // A reset lets a proxy that still knows a removed task try another one at once.
    `ip daddr ${subnet} ip daddr != ${setOf(nodes)} meta l4proto tcp reject with tcp reset`,
    `ip daddr ${subnet} ip daddr != ${setOf(nodes)} meta l4proto { udp, sctp } drop`,
  ])];
}
