/** Tasks of all stacks share the mesh's network. These rules keep them apart. */
import { intToIPv4, parseCidr } from "../../../base/cidr.ts";
import { macOf } from "../../../model/network.ts";
import { OWN_MARKS } from "../balancing/ipvs.ts";
import type { DesiredState } from "../desired.ts";

export const setOf = (items: readonly (string | number)[]): string => `{ ${items.join(", ")} }`;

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
export function betweenTasks({ networks, companions = [] }: DesiredState): string[] {
  const mesh = networks.find(({ ingress }) => ingress);
  if (!mesh?.nodes) return [];
  const { subnet, vxlan, nodes, vips } = mesh;
  const inNetwork = macInSubnet(subnet);
  const toTask = `ip daddr ${subnet} ip daddr != ${setOf([...nodes, ...vips])}`;
  const toOthers = `ether daddr != ${setOf(nodes.map(macOf))}`;
  return [
    ...companions.map((group) => setOf(group.map(macOf)))
      .map((macs) => `ether daddr ${inNetwork} ether daddr ${macs} ether saddr ${macs} accept`),
    `iifname "veth*" ${toTask} drop`,
    // A task also accepts IPv6, broadcasts, and packets for its addresses on other networks.
    `iifname "veth*" ether daddr ${inNetwork} ${toOthers} drop`,
    `iifname "veth*" ether saddr ${inNetwork} ${toOthers} ether type != arp drop`,
    // A node of an older version passes on everything that its tasks send.
    `iifname "${vxlan}" ip saddr ${subnet} ip saddr != ${setOf(nodes)} ${toTask} drop`,
  ];
}

/** The chain that lets programs of this node open connections to declared ports only. */
export function declaredChain({ networks, openings = [] }: DesiredState): string[] {
  const { bridge, subnet, nodes } = networks.find(({ ingress }) => ingress) ?? {};
  if (!nodes) return [];
  return [
    "  chain declared {",
    "    type filter hook output priority -10; policy accept;",
    `    oifname != "${bridge}" accept`,
    "    ct state != new accept",
    // Conntrack also calls an open connection new after it has lost its entry.
    "    tcp flags & (syn | ack) != syn accept",
    // The load balancer has chosen the port of these connections.
    "    ct status dnat accept",
    `    meta mark & ${OWN_MARKS.mask} == ${OWN_MARKS.value} accept`,
    ...openings.map(({ protocol, ports, addresses }) =>
      `    ip daddr ${setOf(addresses)} ${protocol} dport ${setOf(ports)} accept`
    ),
    // A reset lets a proxy that still knows a removed task try another one at once.
    `    ip daddr ${subnet} ip daddr != ${setOf(nodes)} meta l4proto tcp reject with tcp reset`,
    `    ip daddr ${subnet} ip daddr != ${setOf(nodes)} meta l4proto { udp, sctp } drop`,
    "  }",
  ];
}
