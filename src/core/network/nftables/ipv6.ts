import type { DesiredState } from "../desired.ts";
import { TABLE } from "./ruleset.ts";

export const NO_IPV6_RULES = `table ip6 ${TABLE}\ndelete table ip6 ${TABLE}\n`;

/** Isolates networks with IPv6 as `ruleset.ts` does for IPv4. */
export function nftIpv6Rules({ networks, facts }: DesiredState): string {
  const dual = networks.filter(({ subnet6 }) => subnet6);
  if (dual.length === 0) return NO_IPV6_RULES;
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
    "}\n",
  ].join("\n");
}
