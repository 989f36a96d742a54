import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { until } from "@/src/adapters/lab_hosts/process.ts";
import { unixHttpClient } from "@/src/base/outgoing.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { median, printTable } from "./figures.ts";
import { formSwarm } from "./swarm_peer.ts";

const ROUNDS = 3;
const REPLICAS = 6;
const WAIT_MS = 120_000;
/** A write that was passed on to a dead leader may get no answer, so the client tries again. */
const WRITE_TIMEOUT_MS = 500;

/** Each fault resolves to the time at which it struck. */
const FAULTS = {
  // The link goes first: a machine without power closes no connection.
  "power cut": async (host: LabHost): Promise<number> => {
    await host.link("down");
    const at = performance.now();
    await host.crash();
    return at;
  },
  "agent and engine killed": async (host: LabHost): Promise<number> => {
    const at = performance.now();
    await Promise.all([host.stop("agent", "SIGKILL"), host.killEngine()]);
    return at;
  },
} as const;
type Fault = keyof typeof FAULTS;

interface Cluster {
  readonly lab: FleetLab;
  readonly isFleet: boolean;
}

/**
 * Measures how long fleet and Docker Swarm take to recover from the same faults of a worker and of
 * the leader. An argument after the benchmark's name sets the number of rounds.
 */
export async function run(): Promise<void> {
  const rounds = Number(Deno.args[1] ?? ROUNDS);
  const cases = [
    ["worker lost -> its tasks run elsewhere", 1, loseWorker],
    ["leader lost -> next accepted write", 3, loseLeader],
  ] as const;
  for (const [title, managers, lose] of cases) {
    const rows = [[title, "", "median", "max"]];
    for (const isFleet of [true, false]) {
      const lab = await FleetLab.up("bench", 3);
      try {
        if (isFleet) await lab.form({ managers });
        else {
          for (const host of lab.lab.hosts) await host.stop("agent");
          await formSwarm(lab.lab, managers);
        }
        for (const fault of Object.keys(FAULTS) as Fault[]) {
          const times: number[] = [];
          for (let i = 0; i < rounds; i++) times.push(await lose({ lab, isFleet }, fault));
          const seconds = [median(times), Math.max(...times)].map((ms) =>
            `${(ms / 1000).toFixed(2)} s`
          );
          rows.push([fault, isFleet ? "fleet" : "Docker Swarm", ...seconds]);
        }
      } finally {
        await lab.down();
      }
    }
    printTable(rows);
  }
}

async function loseWorker(cluster: Cluster, fault: Fault): Promise<number> {
  const { lab } = cluster;
  await leaderOfWhole(cluster);
  const name = `web-${crypto.randomUUID()}`;
  const running = async (...hosts: string[]) => {
    const list = ["ps", "-q", "--filter", `label=com.docker.swarm.service.name=${name}`];
    const lists = await Promise.all(hosts.map((host) => lab.host(host).docker(list)));
    return lists.flatMap(({ stdout }) => stdout.split("\n").filter(Boolean)).length;
  };
  await docker(cluster, [
    ...["service", "create", "-d", "--no-resolve-image", "--stop-grace-period", "0s"],
    ...["--name", name, "--replicas", `${REPLICAS}`, "busybox:latest", "sleep", "100000"],
  ]);
  await until(
    "all tasks run",
    async () => (await docker(cluster, ["service", "ls"])).includes(`${REPLICAS}/${REPLICAS}`),
    WAIT_MS,
  );
  if (await running("h3") === 0) throw new Error("h3 has no task to lose");
  const at = await FAULTS[fault](lab.host("h3"));
  await until("tasks elsewhere", async () => await running("h1", "h2") === REPLICAS, WAIT_MS, 100);
  const ms = performance.now() - at;
  await docker(cluster, ["service", "rm", name]);
  await revive(cluster, lab.host("h3"));
  return ms;
}

async function loseLeader(cluster: Cluster, fault: Fault): Promise<number> {
  const leader = cluster.lab.host(await leaderOfWhole(cluster));
  const other = cluster.lab.host(leader.name === "h1" ? "h2" : "h1");
  const at = await FAULTS[fault](leader);
  await untilWritten(cluster, other);
  const ms = performance.now() - at;
  await revive(cluster, leader);
  await untilWritten(cluster, leader);
  return ms;
}

async function revive({ isFleet }: Cluster, host: LabHost): Promise<void> {
  if (!host.isUp()) await host.boot();
  await host.startEngine();
  if (isFleet) await host.startAgent();
}

async function docker({ lab, isFleet }: Cluster, args: readonly string[]): Promise<string> {
  return (await (isFleet ? lab.tryDocker("h1", args) : lab.host("h1").docker(args))).stdout;
}

/** Waits until all nodes are ready and all managers reachable, and returns the leader's name. */
async function leaderOfWhole(cluster: Cluster): Promise<string> {
  const list = ["node", "ls", "--format", "{{.Hostname}} {{.Status}} {{.ManagerStatus}}"];
  let leader: string | undefined;
  await until("a whole cluster", async () => {
    const nodes = await docker(cluster, list);
    leader = /^(\S+) Ready Leader$/m.exec(nodes)?.[1];
    return leader !== undefined && nodes.match(/ Ready ?(Leader|Reachable)?$/gm)?.length === 3;
  }, WAIT_MS);
  return leader!;
}

async function untilWritten({ isFleet }: Cluster, { layout }: LabHost): Promise<void> {
  using client = unixHttpClient(isFleet ? layout.fleetSocket : layout.engineSocket);
  const write = async () => {
    const response = await fetch("http://127.0.0.1/configs/create", {
      method: "POST",
      client,
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ Name: crypto.randomUUID(), Data: "eA==" }),
      signal: AbortSignal.timeout(WRITE_TIMEOUT_MS),
    } as RequestInit);
    await response.text();
    return response.status === 201;
  };
  await until("a write is accepted", () => write().catch(() => false), WAIT_MS, 5);
}
