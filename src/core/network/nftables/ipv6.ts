import type { DesiredState } from "../desired.ts";
import { TABLE } from "./ruleset.ts";
import { isIPv4 } from "../../../base/addresses.ts";

export const NO_IPV6_RULES = `table ip6 ${TABLE}\ndelete table ip6 ${TABLE}\n`;

/** Isolates networks with IPv6 as `ruleset.ts` does for IPv4. */
export function nftIpv6Rules(state: DesiredState): string {
  const { networks, facts } = state;
  const guards = networks.length === 0 || isIPv4(facts.dataPathAddr) ? [] : dataPathChains(state);
  const dual = networks.filter(({ subnet6 }) => subnet6);
  if (dual.length === 0 && guards.length === 0) return NO_IPV6_RULES;
  return NO_IPV6_RULES + [
    `table ip6 ${TABLE} {`,
    "  chain isolate {",
    "    type filter hook prerouting priority -160; policy accept;",
    ...dual.flatMap(({ bridge, subnet6, internal }) => [
      `    iifname "${bridge}" tcp dport ${facts.apiPort} drop`,
      ...(internal
        ? [`    iifname "${bridge}" ip6 daddr != { ${subnet6}, fe80::/10, ff02::/16 } drop`]
        : []),
    ]),
    "  }",
    "  chain forward {",
    "    type filter hook forward priority -10; policy accept;",
    ...dual.map(({ bridge }) =>
      `    iifname != "${bridge}" oifname "${bridge}" ct state new ct status & dnat == 0 drop`
    ),
    "  }",
    ...guards,
    "}\n",
  ].join("\n");
}

/** Accepts VXLAN over IPv6 only from other nodes, and keeps containers from the managers' port. */
function dataPathChains({ networks, peers, facts }: DesiredState): string[] {
  const set = (items: readonly (string | number)[]) => `{ ${[...new Set(items)].join(", ")} }`;
  const bridges = set(networks.map(({ bridge }) => `"${bridge}"`));
  const frames = `udp dport ${set(networks.map(({ port }) => port))}`;
  const sealed = networks.filter(({ encryption }) => encryption).map(({ port }) => port);
  const chain = (hook: string, rules: readonly string[]) => [
    `  chain path-${hook} {`,
    `    type filter hook ${hook} priority -10; policy accept;`,
    ...rules.map((rule) => `    ${rule} drop`),
    "  }",
  ];
  return [
    ...chain("input", [
      `iifname ${bridges} tcp dport ${facts.apiPort}`,
      `iifname ${bridges} ${frames}`,
      peers.length > 0 ? `${frames} ip6 saddr != ${set(peers)}` : frames,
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
