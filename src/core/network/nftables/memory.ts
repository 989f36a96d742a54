import type { DesiredState } from "../desired.ts";
import { bridgeSet } from "./network_sets.ts";
import { baseChain, rule, type Table, tableOf } from "./table.ts";

/**
 * The conntrack timeout, in seconds, for finished connections to tasks (the kernel's default is two
 * minutes). One second is long enough for a retransmission of the last packet, and short enough
 * that the entry expires before the client reuses its source port.
 */
const REMEMBERED_S = 1;

/**
 * Returns the table that shortens the conntrack timeout for finished connections to tasks.
 *
 * The short timeout avoids a race. When the engine removes a container, it deletes the conntrack
 * entries for the container's address one by one, identifying each by client and published port.
 * Meanwhile, a client may have reused its source port for a new connection to another task. The
 * engine would then delete the new connection's entry, and replies would no longer reach the
 * client.
 */
export function nftMemoryRules({ networks }: DesiredState): Table {
  if (networks.length === 0) return tableOf("inet", []);
  const brief = [
    "  ct timeout brief {",
    "    protocol tcp; l3proto ip",
    `    policy = { close : ${REMEMBERED_S}, time_wait : ${REMEMBERED_S} }`,
    "  }",
  ].join("\n");
  // At this hook, nftables or IPVS has already rewritten the destination to the task's address.
  // The connection has no conntrack entry yet.
  const memory = baseChain("memory", "filter hook postrouting priority 80", [
    rule`oifname ${bridgeSet(networks)} meta l4proto tcp ct state new ct timeout set "brief"`,
  ]);
  return tableOf("inet", [memory], [brief]);
}
