import type { ApiNode } from "../api_types.ts";
import type { ApiClient } from "../client.ts";
import { formatHostPort } from "../../src/base/addresses.ts";
import { messageOf } from "../../src/base/errors.ts";
import type { Finding } from "./findings.ts";
import { ok, trouble, warning } from "./findings.ts";
import { hostname } from "../upgrade/nodes.ts";

/**
 * In a cluster of up to this many nodes, UDP is tested between every pair of nodes. In a larger
 * cluster, each node tests the next {@link NEIGHBOURS} nodes in the list.
 */
const ALL_PAIRS = 16;
const NEIGHBOURS = 4;
/** Limit for concurrent requests. */
const AT_ONCE = 8;

interface Reached {
  readonly ok: boolean;
  readonly ms: number;
  readonly why: string;
}
interface Probed {
  readonly bytes: number;
  readonly ok: boolean;
  readonly why: string;
}

/**
 * Tests TCP from every node to every manager, and UDP between the nodes in both directions, with
 * packets up to the size of the MTU.
 */
export async function paths(
  client: ApiClient,
  nodes: readonly ApiNode[],
  facts: { readonly dataPort: number; readonly mtus: ReadonlyMap<string, number> },
): Promise<Finding[]> {
  const ready = nodes.filter(({ Status }) => Status.State === "ready");
  const managers = ready.filter(({ ManagerStatus }) => ManagerStatus?.Addr);
  const reached = await eachPair(ready, managers, async (from, to) => {
    const address = to.ManagerStatus!.Addr!;
    const { ok: fine, why } = await client.get<Reached>(`/fleet/nodes/${from.ID}/reach`, {
      query: { address },
    });
    return fine ? undefined : trouble(
      hostname(from),
      `cannot reach manager ${hostname(to)} at ${address}: ${why}`,
      `allow TCP port ${address.split(":").at(-1)} from ${hostname(from)} to ${hostname(to)}`,
    );
  });
  return [
    ...summed(reached, "every node reaches every manager"),
    ...await dataPaths(client, ready, facts),
  ];
}

async function dataPaths(
  client: ApiClient,
  ready: readonly ApiNode[],
  { dataPort, mtus }: { readonly dataPort: number; readonly mtus: ReadonlyMap<string, number> },
): Promise<Finding[]> {
  if (ready.length < 2) return [];
  const openEcho = ({ ID }: ApiNode) =>
    client.get<{ Port: number }>(`/fleet/nodes/${ID}/echo`, { query: { port: dataPort } })
      .then(({ Port }) => Port, () => 0);
  const answering = new Set<ApiNode>();
  await inTurn(ready, async (node) => {
    if (await openEcho(node) > 0) answering.add(node);
  });
  const count = ready.length > ALL_PAIRS ? NEIGHBOURS : ready.length;
  const tried = await eachPair(ready, ready, async (from, to) => {
    // An idle echo server closes within seconds, and a silent node delays the tests for longer.
    const port = answering.has(to) ? await openEcho(to) : 0;
    if (port === 0) return undefined;
    const mtu = Math.min(mtus.get(from.ID) || 1500, mtus.get(to.ID) || 1500);
    const results = await client.get<Probed[]>(`/fleet/nodes/${from.ID}/probe`, {
      query: { address: formatHostPort({ host: to.Status.Addr ?? "", port }), mtu },
    });
    const sure = port === dataPort;
    return verdict(hostname(from), hostname(to), { dataPort, sure, mtu }, results);
  }, count);
  return summed(tried, "datagrams of full size pass unchanged between all nodes");
}

/**
 * Evaluates a UDP test between two nodes. `sure` is true if the test used `dataPort`, the real port
 * of the data path. Otherwise a missing answer is only a warning, because a firewall may block the
 * tested port and still allow `dataPort`.
 */
export function verdict(
  from: string,
  to: string,
  { dataPort, sure, mtu }: {
    readonly dataPort: number;
    readonly sure: boolean;
    readonly mtu: number;
  },
  [small, large]: readonly Probed[],
): Finding | undefined {
  if (small?.ok && large?.ok) return undefined;
  const pair = `${from} -> ${to}`;
  const changed = [small, large].find((result) => result && /changed/.test(result.why));
  if (changed) {
    return trouble(
      pair,
      changed.why,
      "turn checksum offload off: ethtool -K DEVICE tx-checksum-ip-generic off",
    );
  }
  if (small?.ok) {
    return trouble(
      pair,
      `packets of ${mtu} bytes do not arrive, short ones do`,
      "the path has a smaller MTU than the interfaces: lower their MTU, or that of the networks (--opt com.docker.network.driver.mtu)",
    );
  }
  const text = `no datagram comes back: ${small?.why ?? "no answer"}`;
  return sure
    ? trouble(pair, text, `allow UDP port ${dataPort} between the nodes, in both directions`)
    : warning(
      pair,
      `${text} (tested on another port than the data path's)`,
      `check that the firewall allows UDP port ${dataPort} between the nodes`,
    );
}

function summed(found: readonly (Finding | undefined)[], fine: string): Finding[] {
  const bad = found.filter((finding): finding is Finding => finding !== undefined);
  return bad.length > 0 ? bad : [ok("network", `${fine} (${found.length} tried)`)];
}

/**
 * Calls `tryOne` for pairs of nodes. Each node in `from` is paired with the next `count` nodes in
 * `to`, wrapping around at the end of `to`. By default, `count` covers all of `to`. A node is never
 * paired with itself.
 */
async function eachPair(
  from: readonly ApiNode[],
  to: readonly ApiNode[],
  tryOne: (from: ApiNode, to: ApiNode) => Promise<Finding | undefined>,
  count = to.length,
): Promise<(Finding | undefined)[]> {
  const pairs = from.flatMap((a, i) => {
    const others = to.filter((b) => b.ID !== a.ID);
    const next = [...others.slice(i), ...others.slice(0, i)];
    return next.slice(0, count).map((b) => [a, b] as const);
  });
  const found: (Finding | undefined)[] = [];
  await inTurn(pairs, async ([a, b]) => {
    found.push(
      await tryOne(a, b).catch((error) =>
        warning(
          hostname(a),
          `did not run the test: ${messageOf(error)}`,
          "run fleet doctor again",
        )
      ),
    );
  });
  return found;
}

async function inTurn<T>(items: readonly T[], act: (item: T) => Promise<void>): Promise<void> {
  const queue = [...items];
  const worker = async () => {
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) await act(next);
  };
  await Promise.all(Array.from({ length: AT_ONCE }, worker));
}
