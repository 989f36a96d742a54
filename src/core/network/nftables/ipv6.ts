import type { DesiredState } from "../desired.ts";
import { isIPv4 } from "../../../base/addresses.ts";
import { bridgeSet, chainsByBridge } from "./network_sets.ts";
import { baseChain, type Chain, lookUp, type Rule, rule, type Table, tableOf } from "./table.ts";
import { foreignFrames } from "./foreign_frames.ts";
import { closingChains } from "./engine_ports.ts";

/** Isolates networks with IPv6 as `ruleset.ts` does for IPv4. */
export function nftIpv6Rules(state: DesiredState): Table {
  const { networks, facts } = state;
  const guards = [
    ...networks.length === 0 || isIPv4(facts.dataPathAddr) ? [] : dataPathChains(state),
    ...closingChains(state, "ip6"),
  ];
  const dual = networks.filter(({ subnet6 }) => subnet6);
  if (dual.length === 0 && guards.length === 0) return tableOf("ip6", []);
  const from = chainsByBridge("from", dual, ({ subnet6, internal }) => [
    `tcp dport ${facts.apiPort} drop`,
    ...(internal ? [`ip6 daddr != { ${subnet6}, fe80::/10, ff02::/16 } drop`] : []),
  ]);
  const into = chainsByBridge("into", dual, ({ bridge }) => [
    `iifname != "${bridge}" ct state new ct status & dnat == 0 drop`,
  ]);
  return tableOf("ip6", [
    baseChain("isolate", "filter hook prerouting priority -160", lookUp("iifname vmap", from)),
    baseChain("forward", "filter hook forward priority -10", lookUp("oifname vmap", into)),
    ...guards,
  ]);
}

/** Accepts VXLAN over IPv6 only from other nodes, and keeps containers from the managers' port. */
function dataPathChains(state: DesiredState): Chain[] {
  const { networks, peers, facts } = state;
  const set = (items: readonly (string | number)[]) => `{ ${[...new Set(items)].join(", ")} }`;
  const bridges = bridgeSet(networks);
  const frames = `udp dport ${set(networks.map(({ port }) => port))}`;
  const sealed = networks.filter(({ encryption }) => encryption).map(({ port }) => port);
  const chain = (hook: string, matches: readonly (string | Rule)[]): Chain[] => [
    baseChain(
      `path-${hook}`,
      `filter hook ${hook} priority -10`,
      matches.map((match) => rule`${match} drop`),
    ),
  ];
  return [
    ...chain("input", [
      rule`iifname ${bridges} tcp dport ${facts.apiPort}`,
      rule`iifname ${bridges} ${frames}`,
      ...foreignFrames(state, "ip6"),
    ]),
    // A masqueraded frame of a container would seem to come from this node.
    ...(peers.length > 0
      ? chain("forward", [
        `${frames} ip6 daddr ${set(peers)} ip6 saddr != ${set(peers)}`,
        `${frames} ip6 daddr ${set(peers)} fib saddr . iif oif missing`,
      ])
      : []),
    ...(sealed.length > 0 ? chain("output", [`udp dport ${set(sealed)} rt ipsec missing`]) : []),
  ];
}
