import { until } from "../../src/adapters/lab_hosts/process.ts";
import { FleetLab } from "../support/fleet_lab.ts";
import { median, percentile, printTable } from "./figures.ts";
import { EtcdPeer } from "./etcd_peer.ts";

const CLIENTS = [1, 16, 64, 256];
const ROUNDS = 3;
const SECONDS = 5;
const VALUE_BYTES = 255;

/**
 * Measures writes through the HTTP API of a three-manager cluster on this machine. Measures etcd
 * the same way for comparison.
 */
export async function run(): Promise<void> {
  const rows = [[
    "clients",
    "fleet writes/s",
    "p50",
    "p99",
    ...["etcd with TLS between members: writes/s", "p50", "p99", "ratio"],
    ...["etcd without TLS: writes/s", "p50", "p99", "ratio"],
  ]];
  const lab = await FleetLab.up("bench", 3);
  try {
    await lab.form({ managers: 3 });
    await until(
      "three managers",
      async () => /3 managers, 3 reachable/.test(await lab.fleet("h1", "info")),
    );
    const names = await lab.fleet(
      "h1",
      "node",
      "ls",
      "--format",
      "{{.Hostname}} {{.ManagerStatus}}",
    );
    const leader = /^(\S+) Leader$/m.exec(names)![1]!;
    const socket = lab.host(leader).layout.fleetSocket;
    const data = btoa("x".repeat(VALUE_BYTES));
    let count = 0;
    const write = async (client: Deno.HttpClient) => {
      const response = await fetch("http://127.0.0.1/configs/create", {
        method: "POST",
        client,
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ Name: `b${count++}`, Data: data }),
      } as RequestInit);
      await response.text();
      return response.status === 201;
    };
    const connect = () =>
      Deno.createHttpClient({ proxy: { transport: "unix", path: socket }, poolMaxIdlePerHost: 1 });
    for (const clients of CLIENTS) {
      const [ours, withTls, plain]: [Load[], Load[], Load[]] = [[], [], []];
      for (let round = 0; round < ROUNDS; round++) {
        ours.push(await load(clients, write, connect));
        withTls.push(await etcdLoad(clients, data, true));
        plain.push(await etcdLoad(clients, data, false));
      }
      const row = [String(clients), ...cells(ours)];
      for (const theirs of [withTls, plain]) {
        row.push(...cells(theirs), (rate(ours) / rate(theirs)).toFixed(2));
      }
      rows.push(row);
      console.log(row.join("  "));
    }
  } finally {
    await lab.down();
  }
  printTable(rows);
}

/**
 * Measures etcd. The etcd cluster runs only during this measurement, because even idle, its three
 * members would take processor time from fleet.
 */
async function etcdLoad(clients: number, value: string, tls: boolean): Promise<Load> {
  const etcd = await EtcdPeer.start({ tls });
  let count = 0;
  try {
    return await load(clients, async (client) => {
      const response = await fetch(`${etcd.url}/v3/kv/put`, {
        method: "POST",
        client,
        body: JSON.stringify({ key: btoa(`b${count++}`), value }),
      } as RequestInit);
      await response.text();
      return response.ok;
    }, () => Deno.createHttpClient({ poolMaxIdlePerHost: 1 }));
  } finally {
    await etcd.stop();
  }
}

const rate = (rounds: readonly Load[]): number => median(rounds.map(({ perSecond }) => perSecond));

function cells(rounds: readonly Load[]): string[] {
  const ms = rounds.flatMap((round) => round.ms);
  return [
    rate(rounds).toFixed(0),
    `${percentile(ms, 0.5).toFixed(1)} ms`,
    `${percentile(ms, 0.99).toFixed(1)} ms`,
  ];
}

interface Load {
  readonly perSecond: number;
  readonly ms: readonly number[];
}

async function load(
  clients: number,
  write: (client: Deno.HttpClient) => Promise<boolean>,
  connect: () => Deno.HttpClient,
): Promise<Load> {
  const ms: number[] = [];
  const end = performance.now() + SECONDS * 1000;
  await Promise.all(Array.from({ length: clients }, async () => {
    const client = connect();
    try {
      while (performance.now() < end) {
        const at = performance.now();
        if (await write(client)) ms.push(performance.now() - at);
      }
    } finally {
      client.close();
    }
  }));
  return { perSecond: ms.length / SECONDS, ms };
}
