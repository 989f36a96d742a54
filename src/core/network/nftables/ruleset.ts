import type { MeshKind } from "../balancing/balancer.ts";
import type { DesiredState } from "../desired.ts";
import { isIPv4 } from "../../../base/addresses.ts";
import { TUNNEL_DEVICE } from "../../../model/networks/tunnel.ts";
import { balancingChains } from "./balancing.ts";
import { foreignFrames } from "./foreign_frames.ts";
import { namePortChains } from "./name_port.ts";
import { bridgeSet, chainsByBridge, subnetSet } from "./network_sets.ts";
import { sealChains, sealedAnswers } from "./seal.ts";
import { declaredChain } from "./separation.ts";
import {
  baseChain,
  type Chain,
  lookUp,
  namedSet,
  type Rule,
  rule,
  setOf,
  type Table,
  tableOf,
} from "./table.ts";
import { closingChains, enginePortChains, standInAnswers } from "./engine_ports.ts";

/**
 * The IPv4 rules of this node. They implement virtual addresses and published ports, and restrict
 * what containers on overlay networks can reach.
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
): Table {
  if (state.networks.length === 0) return tableOf("ip", []);
  return tableOf("ip", [
    ...balancingChains(state, mesh, routed),
    ...filterChains(state),
    ...sealChains(state, mesh),
    ...namePortChains(state.networks),
    ...declaredChain(state),
    ...enginePortChains(state),
    ...closingChains(state, "ip"),
  ]);
}

function filterChains(state: DesiredState): Chain[] {
  const { networks, balancers, peers: all, facts } = state;
  // `ipv6.ts` guards a data path over IPv6.
  const peers = all.filter(isIPv4);
  const idle = balancers.filter(({ reals }) => !reals.some(({ weight }) => weight > 0))
    .map(({ bridge, address }) => `"${bridge}" . ${address}`);
  const bridges = bridgeSet(networks);
  const internal = networks.filter(({ internal }) => internal);
  const forInternal = (
    device: "iifname" | "oifname",
    name: string,
    rulesOf: Parameters<typeof chainsByBridge>[2],
    among = internal,
  ): Rule[] => lookUp(`${device} vmap`, chainsByBridge(name, among, rulesOf));
  // `seal.ts` decides which packets are forwarded from and to a sealed network.
  const unsealed = internal.filter(({ isSealed }) => !isSealed);
  const nodes = [facts.dataPathAddr, ...peers].filter(isIPv4);
  const ports = setOf([...new Set(networks.map(({ port }) => port))]);
  const sealed = new Set(networks.filter(({ encryption }) => encryption).map(({ port }) => port));
  const ownNetwork = chainsByBridge(
    "from",
    networks,
    ({ subnet }) => [`ip daddr != ${subnet} drop`],
  );
  return [
    // With this priority, the chain runs before any NAT, so the rules see the original destination
    // address.
    baseChain("isolate", "filter hook prerouting priority -160", [
      ...standInAnswers(state),
      ...sealedAnswers(state),
      // A container reaches no network but its own.
      rule`ip daddr ${subnetSet(networks)} iifname vmap ${ownNetwork}`,
      ...forInternal("iifname", "inside", (network) => [
        `${unless("saddr", network)}ip daddr != ${network.subnet} ip daddr != 255.255.255.255 drop`,
      ]),
      // The routing mesh's bridge accepts loopback addresses (`route_localnet`), because connections
      // from this node to 127.0.0.1 may be forwarded through the bridge. Containers must not use this
      // setting to reach the node's loopback interface.
      ...networks.filter(({ ingress }) => ingress).map((network) =>
        `iifname "${network.bridge}" ip daddr 127.0.0.0/8 drop`
      ),
      // Containers must not reach the managers, neither on this node nor on others. The rules test
      // the port first, so most packets between containers skip the address lookup.
      rule`iifname ${bridges} tcp dport ${facts.apiPort} fib daddr type local drop`,
      ...(nodes.length > 0
        ? [rule`iifname ${bridges} tcp dport ${facts.apiPort} ip daddr ${setOf(nodes)} drop`]
        : []),
    ]),
    baseChain("input", "filter hook input priority -10", [
      // Only other nodes may send VXLAN frames. A container could forge a node's address, so all
      // frames from containers are dropped.
      rule`iifname ${bridges} udp dport ${ports} drop`,
      ...foreignFrames(state, "ip").map((match) => `${match} drop`),
      ...lookUp(
        "iifname . ip daddr",
        namedSet("idle", "ifname . ipv4_addr", idle),
        "reject with icmp type port-unreachable",
      ),
    ]),
    baseChain("forward", "filter hook forward priority -10", [
      // A node can be the hub of a VPN, so frames between other nodes pass. A container that forges a
      // node's address fails the test of the way back.
      ...(peers.length > 0
        ? [
          `iifname != "${TUNNEL_DEVICE}" ip saddr != { ${peers.join(", ")} }`,
          "fib saddr . iif oif missing",
        ]
          .map((stranger) => `udp dport ${ports} ip daddr { ${peers.join(", ")} } ${stranger} drop`)
        : []),
      // The engine's own rules might allow all traffic into the mesh's network. Admit only
      // connections to published ports, which can be recognized by their translated destination
      // (DNAT).
      ...networks.filter(({ ingress }) => ingress).map(({ bridge }) =>
        `iifname != "${bridge}" oifname "${bridge}" ct state new ct status & dnat == 0 drop`
      ),
      ...forInternal("iifname", "no-exit", (network) => [
        `oifname != "${network.bridge}" ${unless("saddr", network)}drop`,
      ], unsealed),
      ...forInternal("oifname", "no-entry", (network) => [
        `iifname != "${network.bridge}" ${unless("daddr", network)}drop`,
        // The containers in `leaving` reach the outside through this internal network. Let them
        // receive replies, and the clients of the ports that the engine publishes on this network.
        ...(network.leaving.length > 0
          ? [`iifname != "${network.bridge}" ct state new ct status & dnat == 0 drop`]
          : []),
      ], unsealed),
    ]),
    // Traffic on an encrypted network must never leave in plaintext, even if the kernel's IPsec
    // policies are gone.
    ...(sealed.size > 0
      ? [
        baseChain("sealed", "filter hook output priority -10", [
          `udp dport ${setOf([...sealed])} rt ipsec missing drop`,
        ]),
      ]
      : []),
    baseChain("quiet", "filter hook output priority -10", [
      // A packet to a virtual address is forwarded through the same device on which it arrived, so
      // the kernel would send an ICMP redirect to the sending container. Drop these redirects,
      // because the container must not follow them.
      rule`oifname ${bridges} icmp type redirect drop`,
    ]),
  ];
}

/**
 * Returns an nftables condition that exempts the addresses in `leaving` from a rule. These are the
 * containers that may reach the outside through this internal network.
 */
function unless(which: "saddr" | "daddr", { leaving }: DesiredState["networks"][number]): string {
  return leaving.length > 0 ? `ip ${which} != { ${leaving.join(", ")} } ` : "";
}
