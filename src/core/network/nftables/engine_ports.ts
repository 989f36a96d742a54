/** The rules around the ports that the engine publishes for plain tasks. */
import { isIPv4 } from "../../../base/addresses.ts";
import { macOf } from "../../../model/networks/network.ts";
import { isLoopback } from "../../../model/ports/port_addresses.ts";
import type { DesiredState } from "../desired.ts";
import { closedPorts, standIns } from "../engine_ports.ts";
import { atNode } from "./balancing.ts";
import { NAME_PORT } from "./name_port.ts";
import { bridgeSet, subnetSet } from "./network_sets.ts";
import {
  baseChain,
  type Chain,
  chain,
  lookUp,
  namedMap,
  type NamedSet,
  namedSet,
  type Rule,
  rule,
  setOf,
  verdictMap,
} from "./table.ts";

const PROTOCOLS = ["tcp", "udp"] as const;
const PAIR = "ipv4_addr . inet_service";

const standInSet = ({ engineTasks = [] }: DesiredState): NamedSet =>
  namedSet("stand-ins", "ipv4_addr", standIns(engineTasks));

/** Lets a container answer other nodes, although their addresses are on another network. */
export const standInAnswers = (state: DesiredState): Rule[] =>
  lookUp("ct direction reply ct original ip daddr", standInSet(state), "accept");

/**
 * Leads other nodes and this node's containers to the ports. The engine would leave containers to
 * its proxy, which ufw blocks, and which answers UDP from a wrong address before Engine 28.
 */
export function enginePortChains(state: DesiredState): Chain[] {
  const { networks, engineTasks = [] } = state;
  const mesh = networks.find(({ ingress }) => ingress);
  const open = engineTasks.filter(({ isClosed }) => !isClosed);
  if (!mesh?.nodes || open.length === 0) return [];
  const fromNodes = `iifname "${mesh.bridge}" ip saddr ${setOf(mesh.nodes)}`;
  const fromContainers = rule`iifname ${bridgeSet(networks)} ${atNode(networks, "127.0.0.0/8")}`;
  const translations = PROTOCOLS.flatMap((protocol) => {
    const ports = open.flatMap((task) =>
      task.ports.filter((port) => port.protocol === protocol).map((port) => ({ ...task, ...port }))
    );
    const map = (name: string, type: string, keysOf: (port: typeof ports[0]) => string[]) =>
      verdictMap(
        `${name}-${protocol}`,
        type,
        "goto",
        ports.flatMap((port) => {
          const to = `${port.address}:${port.target}`;
          const dnat = chain(`plain-${protocol}-${to.replace(/\W/g, "-")}`, [
            `meta l4proto ${protocol} dnat to ${to}`,
          ]);
          return keysOf(port).map((key) => [key, dnat] as const);
        }),
      );
    const passed = map(
      "passed",
      PAIR,
      (one) => one.standIn ? [`${one.standIn} . ${one.target}`] : [],
    );
    const any = map(
      "plain",
      "inet_service",
      (one) => one.runs && !one.addresses ? [`${one.published}`] : [],
    );
    const bound = map(
      "plain-bound",
      PAIR,
      ({ runs, addresses = [], published }) =>
        addresses.filter((at) => runs && isIPv4(at) && !isLoopback(at))
          .map((at) => `${at} . ${published}`),
    );
    return [
      ...lookUp(`${fromNodes} ip daddr . ${protocol} dport vmap`, passed),
      ...lookUp(rule`${fromContainers} ${protocol} dport vmap`, any),
      ...lookUp(rule`${fromContainers} ip daddr . ${protocol} dport vmap`, bound),
    ];
  });
  const subnets = subnetSet(networks);
  const tasks = namedSet("plain-tasks", "ipv4_addr", open.map(({ address }) => address));
  return [
    baseChain("plain-in", "nat hook prerouting priority -105", translations),
    baseChain("plain-out", "nat hook postrouting priority 85", [
      // The engine would masquerade the other node, and so put its clients into a trusted subnet.
      ...lookUp("ct original ip daddr", standInSet(state), "snat to ip saddr"),
      rule`ct status dnat ip daddr ${tasks} ip saddr ${subnets} ct original ip daddr != ${subnets} masquerade`,
    ]),
  ];
}

/** Chains for the bridge family, by which the node has the MAC addresses of its stand-ins. */
export function standInChains({ networks, engineTasks = [] }: DesiredState): Chain[] {
  const mesh = networks.find(({ ingress }) => ingress);
  const addresses = standIns(engineTasks);
  if (!mesh || addresses.length === 0) return [];
  const macs = namedSet("stand-ins", "ether_addr", addresses.map(macOf));
  const senders = namedMap(
    "stand-in-macs",
    "ipv4_addr : ether_addr",
    addresses.map((address) => [address, macOf(address)]),
  );
  const node = macOf(mesh.gateway);
  return [
    baseChain("stand-in", "filter hook prerouting priority -190", [
      rule`iifname "${mesh.vxlan}" ether daddr ${macs} meta pkttype set host ether daddr set ${node}`,
    ]),
    // A bridge that never sees a sender floods its frames to the tasks of all stacks.
    baseChain("stand-in-out", "filter hook output priority -190", [
      rule`oifname "${mesh.vxlan}" ether saddr set ip saddr map ${senders}`,
    ]),
  ];
}

/** Refuses the clients of closed ports, whether the engine translates them or its proxy answers. */
export function closingChains(
  { networks, engineTasks = [] }: DesiredState,
  family: "ip" | "ip6",
): Chain[] {
  const refusals = closedPorts(engineTasks).flatMap(({ protocol, published, addresses }) => {
    const own = addresses?.filter((address) => isIPv4(address) === (family === "ip"));
    if (own?.length === 0) return [];
    const at = own ? ` ct original ${family} daddr ${setOf(own)}` : "";
    const refuse = protocol === "tcp" ? "ct state new reject with tcp reset" : "reject";
    return `meta l4proto ${protocol} ct original proto-dst ${published}${at} ${refuse}`;
  });
  if (refusals.length === 0) return [];
  const vips = namedSet("vips", "ipv4_addr", networks.flatMap(({ vips }) => vips));
  const closed = chain("closed", [
    ...family === "ip6" ? [] : [
      ...lookUp("ct original ip daddr", vips, "return"),
      rule`iifname ${bridgeSet(networks)} ip daddr ${
        subnetSet(networks)
      } th dport ${NAME_PORT} fib daddr type local return`,
    ],
    ...new Set(refusals),
  ]);
  return ["input", "forward", "output"].map((hook) =>
    baseChain(`closed-${hook}`, `filter hook ${hook} priority -20`, [
      rule`ct direction original ${hook === "input" ? "" : "ct status dnat "}jump ${closed}`,
    ])
  );
}
