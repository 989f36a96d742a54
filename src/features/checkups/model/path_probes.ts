/** Sends test traffic between the nodes. */
import { formatHostPort } from "@/src/base/addresses.ts";
import { withCause } from "@/src/base/errors.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import type { Health } from "@/src/model/nodes/node_health.ts";
import { compareText } from "@/src/base/compare_text.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import {
  datagramVerdict,
  type End,
  hubVerdict,
  managerVerdict,
  overlayVerdict,
  type Pair,
  type Tested,
  tunnelVerdict,
} from "./path_causes.ts";
import { type Check, fine, isProblem } from "@/src/model/problem.ts";
import { notice } from "./kinds.ts";
import { about, type Ask, type Machine } from "./machine.ts";

/**
 * In a cluster of up to this many nodes, UDP is tested between every pair of nodes. In a larger
 * cluster, each node tests the next {@link NEIGHBOURS} nodes in the list.
 */
const ALL_PAIRS = 16;
const NEIGHBOURS = 4;
/** Limit for concurrent requests. */
const AT_ONCE = 8;

interface Facts {
  readonly dataPort: number;
  /** The nodes' reports on themselves, by id. */
  readonly reports: ReadonlyMap<string, Partial<Health>>;
}

/** Tests TCP from every node to every manager, and the path of container traffic between nodes. */
export async function checkPaths(
  ask: Ask,
  nodes: readonly Machine[],
  facts: Facts,
): Promise<Check[]> {
  const ready = nodes.filter(({ isReady }) => isReady);
  const managers = ready.filter(({ managerAddr }) => managerAddr);
  /** The address at which a node has reached a manager, by the ids of both. */
  const dialled = new Map<string, string>();
  const reached = await eachPair(ready, managers, async (from, to) => {
    const address = to.managerAddr!;
    const reach = (address: string) => ask(from.id, MACHINE_CALLS.reach, { address });
    // A manager behind NAT answers only through WireGuard.
    const inner = facts.reports.get(to.id)?.Tunnel?.Addr;
    if (inner && (await reach(`${inner}:${address.split(":").at(-1)}`)).ok) return undefined;
    const { ok, why, at } = await reach(address);
    if (at) dialled.set(`${from.id} ${to.id}`, at);
    if (ok) return undefined;
    return about(managerVerdict(endOf(from, facts), endOf(to, facts), address, why), from, to);
  });
  return [
    ...summed(reached, "every node reaches every manager"),
    ...await dataPaths(ask, ready, facts, dialled),
  ];
}

function endOf(node: Machine, { reports }: Facts): End {
  const { Tunnel, ...report } = reports.get(node.id) ?? {};
  return {
    ...report,
    // A tunnel on trial carries no container traffic.
    ...(Tunnel && Tunnel.Addr === report.DataPath?.Addr ? { Tunnel } : {}),
    id: node.id,
    name: node.name,
    seenAt: node.addr,
  };
}

async function dataPaths(
  ask: Ask,
  ready: readonly Machine[],
  facts: Facts,
  dialled: ReadonlyMap<string, string>,
): Promise<Check[]> {
  const { dataPort, reports } = facts;
  // A node that gave no report already has a finding, and would delay each of its tests.
  const nodes = ready.filter(({ id }) => reports.has(id));
  if (nodes.length < 2) return [];
  const names = new Map(ready.map((node) => [node.id, node.name]));
  // The leader sees itself at its own address, so only its workers show that it is behind NAT.
  const end = (node: Machine, other: Machine): End => {
    const found = endOf(node, facts);
    const seenAt = dialled.get(`${other.id} ${node.id}`);
    const isBehindNat = seenAt && found.DataPath?.Own.includes(seenAt) === false;
    return isBehindNat ? { ...found, seenAt } : found;
  };
  const tested: Tested[] = [];
  const untested = await eachPair(nodes, nodes, async (a, b) => {
    const from = end(a, b);
    const to = end(b, a);
    const via = from.Tunnel?.Routes.find(({ NodeID }) => NodeID === to.id)?.Via;
    const relay = via && (names.get(via) ?? via);
    tested.push(await testPair(ask, { from, to, dataPort, relay }));
    return undefined;
  }, nodes.length > ALL_PAIRS ? NEIGHBOURS : nodes.length);
  const found = [
    ...untested,
    ...tested.map((one) => {
      const verdict = hubVerdict(one, tested) ?? tunnelVerdict(one, tested) ?? one.finding;
      return about(verdict, one.pair.from, one.pair.to);
    }),
  ]
    .filter((finding) => finding !== undefined)
    .sort((a, b) => compareText(a.Subject, b.Subject));
  if (found.some(isProblem)) return found;
  const sentence =
    `datagrams of full size pass unchanged between all nodes (${found.length} tried)`;
  return [...found, fine("network", sentence)];
}

async function testPair(ask: Ask, pair: Pair): Promise<Tested> {
  const { from, to } = pair;
  // A node without an address for containers cannot run the test, but its kernel answers.
  const [asker, peer] = from.DataPath ? [from, to] : [to, from];
  const path = asker.DataPath &&
    await ask(asker.id, MACHINE_CALLS.overlay, { peer: peer.id });
  // A network that the peer could not create has its own finding, and says nothing about the path.
  const Networks = (path?.Networks ?? [])
    .filter(({ Name, Answers }) => Answers || !Object.hasOwn(peer.Networks?.Problems ?? {}, Name));
  if (Networks.length === 0) {
    return { pair, finding: await testDatagrams(ask, pair) };
  }
  const own = asker === from ? { ...path, Networks } : { Networks };
  return { pair, finding: overlayVerdict(pair, own), path: own };
}

async function testDatagrams(ask: Ask, pair: Pair): Promise<Check> {
  const { from, to, dataPort } = pair;
  const mtu = Math.min(from.Mtu || 1500, to.Mtu || 1500);
  const at = ({ DataPath }: End) => DataPath ? { local: DataPath.Addr } : {};
  const tryAt = async (host: string) => {
    // An idle echo server closes within seconds, so each test asks for one.
    const { Port: port } = await ask(to.id, MACHINE_CALLS.echo, {
      port: dataPort,
      ...at(to),
    });
    const results = await ask(from.id, MACHINE_CALLS.probe, {
      address: formatHostPort({ host, port }),
      mtu,
      ...at(from),
    });
    return datagramVerdict(pair, { port, mtu }, results);
  };
  const { Addr = to.seenAt, Outer } = to.DataPath ?? {};
  const first = await tryAt(Outer ?? Addr);
  if (!Outer || !isProblem(first)) return first;
  // The public address may have changed, or both nodes may be on the same side of the NAT.
  for (const host of new Set([to.seenAt, Addr]).difference(new Set([Outer]))) {
    const other = await tryAt(host);
    if (!isProblem(other)) return other;
  }
  return first;
}

function summed(found: readonly (Check | undefined)[], sentence: string): Check[] {
  const bad = found.filter((finding): finding is Check => finding !== undefined);
  return bad.length > 0 ? bad : [fine("network", `${sentence} (${found.length} tried)`)];
}

/**
 * Calls `tryOne` for pairs of nodes. Each node in `from` is paired with the next `count` nodes in
 * `to`, wrapping around at the end of `to`. By default, `count` covers all of `to`. A node is never
 * paired with itself.
 */
async function eachPair(
  from: readonly Machine[],
  to: readonly Machine[],
  tryOne: (from: Machine, to: Machine) => Promise<Check | undefined>,
  count = to.length,
): Promise<(Check | undefined)[]> {
  const pairs = from.flatMap((a, i) => {
    const others = to.filter((b) => b.id !== a.id);
    const next = [...others.slice(i), ...others.slice(0, i)];
    return next.slice(0, count).map((b) => [a, b] as const);
  });
  const tryPair = ([a, b]: typeof pairs[number]) =>
    tryOne(a, b).catch((error) =>
      notice(
        "node-unchecked",
        a.name,
        withCause("did not run the test", error),
        `if this lasts, read the agent's log on ${a.name}`,
      )
    );
  return await runPool(pairs, { limit: AT_ONCE }, tryPair);
}
