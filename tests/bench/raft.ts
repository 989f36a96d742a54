import { unixHttpClient } from "@/src/base/outgoing.ts";
import { until } from "@/src/adapters/lab_hosts/process.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { percentile, printTable } from "./figures.ts";
import { EtcdPeer } from "./etcd_peer.ts";

const CLIENTS = [1, 16, 64, 256];
/** fleet and etcd take turns this often, because the machine's speed changes within seconds. */
const ROUNDS = 10;
const ROUND_MS = 1_000;
/** Rounds that are reported in a row of their own. V8 compiles the code for writes in this time. */
const FIRST_ROUNDS = 15;
const VALUE = btoa("x".repeat(255));

interface Store {
  connect(): Deno.HttpClient;
  write(client: Deno.HttpClient, name: string): Promise<Response>;
}

interface Load {
  elapsedMs: number;
  /** The duration of each write. */
  readonly ms: number[];
}

/**
 * Measures writes through the HTTP API of a three-manager cluster on this machine. Measures etcd
 * the same way for comparison. Both run all the time, and keep what was written.
 */
export async function run(): Promise<void> {
  const rows = [[
    "clients",
    "fleet writes/s",
    "p50",
    "p99",
    "etcd writes/s",
    "p50",
    "p99",
    "ratio",
  ]];
  const lab = await FleetLab.up("bench", 3);
  let etcd: EtcdPeer | undefined;
  try {
    const fleet = await formFleet(lab);
    etcd = await EtcdPeer.start({ tls: true });
    const stores = [fleet, etcdStore(etcd.url)];
    rows.push(["1, just started", ...await compare(stores, 1, FIRST_ROUNDS)]);
    for (const clients of CLIENTS) {
      rows.push([String(clients), ...await compare(stores, clients, ROUNDS)]);
    }
  } finally {
    await etcd?.stop();
    await lab.down();
  }
  printTable(rows);
}

async function formFleet(lab: FleetLab): Promise<Store> {
  await lab.form({ managers: 3 });
  await until(
    "three managers",
    async () => /3 managers, 3 reachable/.test(await lab.fleet("h1", "info")),
  );
  const names = await lab.fleet("h1", "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}");
  const path = lab.host(/^(\S+) Leader$/m.exec(names)![1]!).layout.fleetSocket;
  return {
    connect: () => unixHttpClient(path, { poolMaxIdlePerHost: 1 }),
    write: (client, name) =>
      post("http://127.0.0.1/configs/create", client, { Name: name, Data: VALUE }),
  };
}

function etcdStore(url: string): Store {
  return {
    connect: () => Deno.createHttpClient({ poolMaxIdlePerHost: 1 }),
    write: (client, name) => post(`${url}/v3/kv/put`, client, { key: btoa(name), value: VALUE }),
  };
}

function post(url: string, client: Deno.HttpClient, body: unknown): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return fetch(url, { method: "POST", client, headers, body: JSON.stringify(body) } as RequestInit);
}

/** Returns the cells of one row: the figures of both stores, and the ratio of their rates. */
async function compare(stores: readonly Store[], count: number, rounds: number): Promise<string[]> {
  const sides = stores.map((store) => {
    const load: Load = { elapsedMs: 0, ms: [] };
    return { store, load, clients: Array.from({ length: count }, store.connect) };
  });
  try {
    for (let round = 0; round < rounds; round++) {
      for (const { store, clients, load } of sides) await writeForARound(store, clients, load);
    }
  } finally {
    for (const client of sides.flatMap(({ clients }) => clients)) client.close();
  }
  const [ours, theirs] = sides.map(({ load }) => load) as [Load, Load];
  return [...cells(ours), ...cells(theirs), (rate(ours) / rate(theirs)).toFixed(2)];
}

let written = 0;

async function writeForARound(
  store: Store,
  clients: readonly Deno.HttpClient[],
  load: Load,
): Promise<void> {
  const began = performance.now();
  await Promise.all(clients.map(async (client) => {
    for (let at = began; at < began + ROUND_MS; at = performance.now()) {
      const response = await store.write(client, `b${written++}`);
      const text = await response.text();
      if (!response.ok) throw new Error(`a write failed with status ${response.status}: ${text}`);
      load.ms.push(performance.now() - at);
    }
  }));
  load.elapsedMs += performance.now() - began;
}

const rate = ({ ms, elapsedMs }: Load): number => ms.length / elapsedMs * 1000;

function cells(load: Load): string[] {
  return [
    rate(load).toFixed(0),
    `${percentile(load.ms, 0.5).toFixed(1)} ms`,
    `${percentile(load.ms, 0.99).toFixed(1)} ms`,
  ];
}
