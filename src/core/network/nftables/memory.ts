import type { DesiredState } from "../desired.ts";
import { TABLE } from "./ruleset.ts";

/**
 * The conntrack timeout, in seconds, for finished connections to tasks (the kernel's default is two
 * minutes). One second is long enough for a retransmission of the last packet, and short enough
 * that the entry expires before the client reuses its source port.
 */
const REMEMBERED_S = 1;

/**
 * Returns an idempotent script for `nft -f` that shortens the conntrack timeout for finished
 * connections to tasks.
 *
 * The short timeout avoids a race. When the engine removes a container, it deletes the conntrack
 * entries for the container's address one by one, identifying each by client and published port.
 * Meanwhile, a client may have reused its source port for a new connection to another task. The
 * engine would then delete the new connection's entry, and replies would no longer reach the
 * client.
 */
export function nftMemoryScript({ networks }: DesiredState): string {
  if (networks.length === 0) {
    return `table inet ${TABLE}\ndelete table inet ${TABLE}\n`;
  }
  const bridges = networks.map(({ bridge }) => `"${bridge}"`).join(", ");
  return [
    `table inet ${TABLE} {`,
    "  ct timeout brief {",
    "    protocol tcp; l3proto ip",
    `    policy = { close : ${REMEMBERED_S}, time_wait : ${REMEMBERED_S} }`,
    "  }",
    "  chain memory {",
    // At this hook, nftables or IPVS has already rewritten the destination to the task's address.
    // The connection has no conntrack entry yet.
    "    type filter hook postrouting priority 80; policy accept;",
    "  }",
    "}",
    `flush chain inet ${TABLE} memory`,
    `table inet ${TABLE} {`,
    "  chain memory {",
    `    oifname { ${bridges} } meta l4proto tcp ct state new ct timeout set "brief"`,
    "  }",
    "}",
  ].join("\n") + "\n";
}
