import type { DesiredState } from "../desired.ts";
import { forgedSenders, type MeshPorts } from "./senders.ts";
import { betweenTasks } from "./separation.ts";
import {
  baseChain,
  type Chain,
  type NamedSet,
  namedSet,
  rule,
  type Table,
  tableOf,
} from "./table.ts";
import { targetElements } from "../port_spans.ts";
import { standInChains } from "./engine_ports.ts";

/**
 * Limits for the map in which the bridge's rules remember connections: the maximum number of
 * entries, and the idle timeout of an entry.
 */
const MAX_CONNECTIONS = 65_536;
const FORGET_AFTER = "10m";

const ENTRIES: NamedSet = {
  kind: "map",
  name: "entries",
  head: "typeof ip saddr . th sport . ip daddr : ether saddr; flags dynamic,timeout; " +
    `timeout ${FORGET_AFTER}; size ${MAX_CONNECTIONS};`,
  uses: [],
};

/** All of fleet's rules for bridges. */
export function nftBridgeRules(state: DesiredState, ports?: MeshPorts): Table {
  const rules = [...ports ? forgedSenders(state, ports) : [], ...betweenTasks(state)];
  return tableOf("bridge", [
    ...rules.length > 0
      ? [baseChain("separate", "filter hook prerouting priority -200", rules)]
      : [],
    ...preserveChain(state),
    ...standInChains(state),
  ]);
}

/**
 * Builds the chain for published ports in `preserve` mode, where a task on any node sees
 * the client's address. The chain makes the mesh's bridge remember which node a client's packets
 * came through, and send the task's answers to that node. Otherwise the answers would leave through
 * the task's own node, which does not know the connection. Only the destination MAC address of the
 * frame changes.
 *
 * The rules match frames, not connections, because not every kernel tracks connections on bridges.
 */
function preserveChain({ networks, published }: DesiredState): Chain[] {
  const ingress = networks.find((network) => network.ingress);
  const kept = published.filter(({ source }) => source === "preserve");
  if (!ingress || kept.length === 0) return [];
  const { subnet, vxlan } = ingress;
  const outside = `ether type ip ip saddr != ${subnet} ip daddr ${subnet}`;
  const answer = `ether type ip ip saddr ${subnet} ip daddr != ${subnet}`;
  const rules = ["tcp", "udp", "sctp"].flatMap((protocol) => {
    const targets = targetElements(kept.filter((port) => port.protocol === protocol));
    const ports = namedSet(`preserved-${protocol}`, "inet_service; flags interval", targets);
    return targets.length === 0 ? [] : [
      rule`iifname "${vxlan}" ${outside} ${protocol} dport ${ports} update ${ENTRIES} { ip saddr . th sport . ip daddr : ether saddr }`,
      rule`iifname != "${vxlan}" ${answer} ${protocol} sport ${ports} ether daddr set ip daddr . th dport . ip saddr map ${ENTRIES}`,
    ];
  });
  return [baseChain("preserve", "filter hook prerouting priority -100", rules)];
}
