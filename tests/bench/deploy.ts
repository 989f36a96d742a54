import { until } from "../../src/adapters/lab_hosts/process.ts";
import type { Lab } from "../../src/adapters/lab_hosts/lab.ts";
import { FleetLab } from "../support/fleet_lab.ts";
import { cpuSeconds, median, printTable, timed } from "./figures.ts";
import { formSwarm, leaveSwarm } from "./swarm_peer.ts";

const ROUNDS = 3;
const SIZES = [30, 100];
/**
 * Maximum number of concurrent `docker run` commands per host. It matches fleet's own limit on
 * concurrent container starts.
 */
const IN_FLIGHT = 4;
const IMAGE = ["busybox:latest", "sleep", "100000"];

/**
 * Measures how long it takes to start 30 or 100 containers on three hosts. Compares plain
 * `docker run`, fleet and Docker Swarm. They take turns, so Docker Swarm has three hosts of its own.
 */
export async function run(): Promise<void> {
  const lab = await FleetLab.up("bench", 3);
  const seconds = new Map<string, number[]>();
  const note = (who: string, size: number, ms: number) => {
    const key = `${who} ${size}`;
    seconds.set(key, [...(seconds.get(key) ?? []), ms / 1000]);
    console.log(`${who}, ${size} replicas: ${(ms / 1000).toFixed(2)} s`);
  };
  let peer: FleetLab | undefined;
  try {
    await lab.form();
    peer = await FleetLab.up("benchswarm", 3);
    for (const host of peer.lab.hosts) await host.stop("agent");
    await formSwarm(peer.lab, 1);
    for (let round = 0; round < ROUNDS; round++) {
      for (const size of SIZES) {
        note("plain", size, await timed(() => plain(lab.lab, size)));
        await clear(lab.lab);
        const before = agentSeconds(lab);
        note("fleet", size, await timed(() => fleet(lab, size)));
        note("agents' CPU", size, (agentSeconds(lab) - before) * 1000);
        await lab.fleet("h1", "service", "rm", "web");
        await until("empty", async () => (await lab.containers("web")).length === 0, 60_000, 200);
        const swarmLab = peer.lab;
        note("swarm", size, await timed(() => swarm(swarmLab, size)));
        await removeFromSwarm(swarmLab);
      }
    }
    await leaveSwarm(peer.lab);
  } finally {
    await lab.down();
    await peer?.down();
  }
  const at = (who: string, size: number) => median(seconds.get(`${who} ${size}`) ?? []);
  printTable([
    ["replicas", "plain", "fleet", "swarm", "fleet/plain", "fleet/swarm", "agents' CPU"],
    ...SIZES.map((size) => [
      String(size),
      `${at("plain", size).toFixed(2)} s`,
      `${at("fleet", size).toFixed(2)} s`,
      `${at("swarm", size).toFixed(2)} s`,
      (at("fleet", size) / at("plain", size)).toFixed(2),
      (at("fleet", size) / at("swarm", size)).toFixed(2),
      `${at("agents' CPU", size).toFixed(2)} s`,
    ]),
  ]);
}

function agentSeconds({ lab }: FleetLab): number {
  return lab.hosts.reduce((sum, host) => sum + cpuSeconds(host.pid("agent")!), 0);
}

async function plain(lab: Lab, size: number): Promise<void> {
  let next = 0;
  const worker = async (host: Lab["hosts"][number]) => {
    while (next < size) {
      next++;
      const { code, stderr } = await host.docker(["run", "-d", ...IMAGE]);
      if (code !== 0) throw new Error(stderr);
    }
  };
  await Promise.all(
    lab.hosts.flatMap((host) => Array.from({ length: IN_FLIGHT }, () => worker(host))),
  );
}

async function clear(lab: Lab): Promise<void> {
  await Promise.all(lab.hosts.map(async (host) => {
    const ids = (await host.docker(["ps", "-aq"])).stdout.trim().split("\n").filter(Boolean);
    if (ids.length > 0) await host.docker(["rm", "-f", ...ids]);
  }));
}

async function fleet(lab: FleetLab, size: number): Promise<void> {
  await lab.fleet(
    "h1",
    "service",
    "create",
    "-d",
    "-q",
    "--no-resolve-image",
    "--name",
    "web",
    "--replicas",
    String(size),
    "--stop-grace-period",
    "0s",
    ...IMAGE,
  );
  await allRunning(lab.host("h1").layout.fleetSocket, size);
}

async function swarm(lab: Lab, size: number): Promise<void> {
  const { code, stderr } = await lab.hosts[0]!.docker([
    "service",
    "create",
    "-d",
    "-q",
    "--no-resolve-image",
    "--name",
    "web",
    "--replicas",
    String(size),
    "--stop-grace-period",
    "0s",
    ...IMAGE,
  ]);
  if (code !== 0) throw new Error(stderr);
  await allRunning(lab.hosts[0]!.layout.engineSocket, size);
}

async function removeFromSwarm(lab: Lab): Promise<void> {
  await lab.hosts[0]!.docker(["service", "rm", "web"]);
  const isEmpty = async () => {
    const all = await Promise.all(lab.hosts.map((host) => host.docker(["ps", "-aq"])));
    return all.every(({ stdout }) => stdout.trim() === "");
  };
  await until("empty", isEmpty, 120_000, 200);
}

/**
 * Waits until the only service has `size` running tasks. Polls with a small HTTP request instead of
 * a subprocess, so that polling takes little CPU time away from the engines.
 */
async function allRunning(socket: string, size: number): Promise<void> {
  using client = Deno.createHttpClient({ proxy: { transport: "unix", path: socket } });
  const runs = async () => {
    const answer = await fetch("http://127.0.0.1/services?status=true", { client } as RequestInit);
    const [service] = await answer.json() as { ServiceStatus: { RunningTasks: number } }[];
    return service?.ServiceStatus.RunningTasks === size;
  };
  await until("all tasks running", runs, 120_000, 100);
}
