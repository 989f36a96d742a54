import type { DesiredState } from "../desired.ts";
import { TABLE } from "./ruleset.ts";
import { forgedSenders } from "./senders.ts";
import type { MeshPorts } from "./senders.ts";
import { betweenTasks } from "./separation.ts";
import { targetElements } from "../port_spans.ts";

/**
 * Limits for the map in which the bridge's rules remember connections: the maximum number of
 * entries, and the idle timeout of an entry.
 */
const MAX_CONNECTIONS = 65_536;
const FORGET_AFTER = "10m";

export const NO_BRIDGE_RULES = `table bridge ${TABLE}\ndelete table bridge ${TABLE}\n`;

export const BRIDGE_CHAINS = ["separate", "preserve"] as const;

/** An idempotent script with all of fleet's rules for bridges; undefined if the node needs none. */
export function nftBridgeRules(state: DesiredState, ports?: MeshPorts): string | undefined {
  const preserve = nftBridgeScript(state);
  const rules = [...ports ? forgedSenders(state, ports) : [], ...betweenTasks(state)];
  if (rules.length === 0) return preserve;
  const chain = `bridge ${TABLE} separate`;
  return (preserve ?? NO_BRIDGE_RULES) + [
    `add table bridge ${TABLE}`,
    `add chain ${chain} { type filter hook prerouting priority -200; policy accept; }`,
    `flush chain ${chain}`,
    ...rules.map((rule) => `add rule ${chain} ${rule}`),
  ].join("\n") + "\n";
}

/**
 * Builds the nftables script for published ports in `preserve` mode, where a task on any node sees
 * the client's address. The script makes the mesh's bridge remember which node a client's packets
 * came through, and send the task's answers to that node. Otherwise the answers would leave through
 * the task's own node, which does not know the connection. Only the destination MAC address of the
 * frame changes.
 *
 * The script is idempotent and keeps the remembered entries. Returns undefined when no port needs
 * the rules; {@link NO_BRIDGE_RULES} removes them.
 *
 * The rules match frames, not connections, because not every kernel tracks connections on bridges.
 */
export function nftBridgeScript({ networks, published }: DesiredState): string | undefined {
  const ingress = networks.find((network) => network.ingress);
  const kept = published.filter(({ source }) => source === "preserve");
  if (!ingress || kept.length === 0) return undefined;
  const { subnet, vxlan } = ingress;
  const lines = [
    `table bridge ${TABLE} {`,
    "  map entries {",
    "    typeof ip saddr . th sport . ip daddr : ether saddr",
    "    flags dynamic,timeout",
    `    timeout ${FORGET_AFTER}`,
    `    size ${MAX_CONNECTIONS}`,
    "  }",
    "  chain preserve {",
    "    type filter hook prerouting priority -100; policy accept;",
    "  }",
    "}",
    `flush chain bridge ${TABLE} preserve`,
    `table bridge ${TABLE} {`,
    "  chain preserve {",
  ];
  for (const protocol of ["tcp", "udp", "sctp"]) {
    const ports = targetElements(kept.filter((port) => port.protocol === protocol)).join(", ");
    if (ports === "") continue;
    const outside = `ether type ip ip saddr != ${subnet} ip daddr ${subnet}`;
    const answer = `ether type ip ip saddr ${subnet} ip daddr != ${subnet}`;
    lines.push(
      `    iifname "${vxlan}" ${outside} ${protocol} dport { ${ports} } update @entries { ip saddr . th sport . ip daddr : ether saddr }`,
      `    iifname != "${vxlan}" ${answer} ${protocol} sport { ${ports} } ether daddr set ip daddr . th dport . ip saddr map @entries`,
    );
  }
  return [...lines, "  }", "}"].join("\n") + "\n";
}
