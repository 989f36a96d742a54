import type { DesiredState } from "../desired.ts";
import { setOf } from "./table.ts";

/**
 * Matches the VXLAN frames that do not come from a peer to the data path's address. Each port has
 * its own peers, because a peer on an encrypted network can be cut on the others. The test of the
 * destination keeps out frames with a forged sender that arrive at a public address.
 */
export function foreignFrames({ networks, facts }: DesiredState, family: "ip" | "ip6"): string[] {
  const isDataPath = facts.dataPathAddr.includes(":") === (family === "ip6");
  return [...Map.groupBy(networks, ({ port }) => port)].flatMap(([port, own]) => {
    const frames = `udp dport ${setOf([port])}`;
    const peers = [...new Set(own.flatMap((network) => network.peers))].sort();
    if (!isDataPath || peers.length === 0) return [frames];
    return [
      `${frames} ${family} saddr != ${setOf(peers)}`,
      `${frames} ${family} daddr != ${facts.dataPathAddr}`,
    ];
  });
}
