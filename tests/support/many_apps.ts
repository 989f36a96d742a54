/** A node with numbered apps, for tests of its nftables rules. App `n` has the subnet 10.1.n.0/24. */
import type { MeshKind } from "@/src/core/network/balancing/balancer.ts";
import { type DesiredState, desiredState } from "@/src/core/network/desired.ts";
import { nftBridgeRules } from "@/src/core/network/nftables/bridge.ts";
import { nftIpv6Rules } from "@/src/core/network/nftables/ipv6.ts";
import { nftMemoryRules } from "@/src/core/network/nftables/memory.ts";
import { nftRuleset } from "@/src/core/network/nftables/ruleset.ts";
import type { MeshPorts } from "@/src/core/network/nftables/senders.ts";
import type { Table } from "@/src/core/network/nftables/table.ts";
import type { NetworkAssignment, PublishedPort } from "@/src/model/calls/session.ts";

export interface App {
  /** From 1 to 250. */
  readonly n: number;
  /** The last bytes of the tasks' addresses. One task by default. */
  readonly tasks?: readonly number[];
  readonly network?: Partial<NetworkAssignment>;
  readonly port?: Partial<PublishedPort>;
}

const tasksOf = ({ n, tasks = [10] }: App) =>
  tasks.map((i) => ({ id: `${n}x${i}`, own: `10.1.${n}.${i}`, meshed: `10.0.${n}.${i}` }));

export function stateOf(apps: readonly App[], dataPathAddr = "192.168.1.1"): DesiredState {
  const addr = dataPathAddr.replace(/1$/, "2");
  const network = (n: number, prefix: string): NetworkAssignment => ({
    name: `net${n}`,
    vni: 5000 + n,
    port: 4789,
    subnet: `${prefix}.0/24`,
    gateway: `${prefix}.2`,
    internal: false,
    peers: [{ nodeId: "n2", addr, gateway: `${prefix}.3` }],
  });
  const mesh = { ...network(0, "10.0.0"), subnet: "10.0.0.0/16", ingress: true as const };
  return desiredState({
    networks: new Map([
      ...apps.length > 0 ? [["mesh", mesh] as const] : [],
      ...apps.map(({ n, network: own }) =>
        [`net${n}`, { ...network(n, `10.1.${n}`), ...own }] as const
      ),
    ]),
    endpoints: new Map(apps.flatMap((app) =>
      tasksOf(app).map(({ id, own, meshed }) => [id, {
        nodeId: "n1",
        serviceId: `app${app.n}`,
        names: [],
        serving: true,
        addresses: [{ networkId: `net${app.n}`, address: own }, {
          networkId: "mesh",
          address: meshed,
        }],
      }])
    )),
    services: new Map(apps.map(({ n, port }) => [`app${n}`, {
      name: `app${n}`,
      networks: [
        { networkId: `net${n}`, aliases: [], vip: `10.1.${n}.5` },
        { networkId: "mesh", aliases: [], vip: `10.0.${n}.5` },
      ],
      ports: [{ protocol: "tcp", published: 20_000 + n * 100, target: 80, ...port }],
    }])),
  }, { nodeId: "n1", dataPathAddr, dataPathMtu: 1500, apiPort: 2377 });
}

/** The agent has seen the port of each task, except of those whose address ends in 99. */
function portsOf(apps: readonly App[]): MeshPorts {
  const seen = apps.flatMap(tasksOf).filter(({ own }) => !own.endsWith(".99"));
  return {
    known: seen.map(({ id, meshed }) => ({ device: `vethm${id}`, address: meshed })),
    elsewhere: seen.map(({ id }) => `vetho${id}`),
  };
}

/** The tables of a node whose engine masquerades nothing. */
export function tablesOf(apps: readonly App[], mesh: MeshKind, dataPathAddr?: string): Table[] {
  const state = stateOf(apps, dataPathAddr);
  return [
    nftRuleset(state, mesh, new Set(state.networks.map(({ bridge }) => bridge))),
    nftIpv6Rules(state),
    nftMemoryRules(state),
    nftBridgeRules(state, portsOf(apps)),
  ];
}

/** An app for each feature that has rules of its own. */
export const RARE_APPS: readonly App[] = [
  { n: 201, network: { internal: true, subnet6: "fd00:201::/64" } },
  { n: 202, port: { protocol: "udp", count: 50 } },
  { n: 203, port: { source: "preserve" } },
  { n: 204, port: { source: "node-local", protocol: "sctp" } },
  { n: 205, port: { addresses: ["127.0.0.1", "192.168.1.1"] } },
  { n: 206, tasks: [10, 99] },
  { n: 207, tasks: [] },
  { n: 208, port: { source: "preserve", target: 1000, count: 20, addresses: ["192.168.1.1"] } },
];
