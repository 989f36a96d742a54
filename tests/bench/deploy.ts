import { unixHttpClient } from "@/src/base/outgoing.ts";
import { Engine, engineCall, engineJson } from "@/src/adapters/docker/engine.ts";
import { until } from "@/src/adapters/lab_hosts/process.ts";
import type { Lab } from "@/src/adapters/lab_hosts/lab.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { cpuSeconds, median, printTable, timed } from "./figures.ts";
import { formSwarm, leaveSwarm } from "./swarm_peer.ts";

const ROUNDS = 6;
const SIZES = [30, 100];
/**
 * Maximum number of concurrent `docker run` commands per host. It matches fleet's own limit on
 * concurrent container starts.
 */
const IN_FLIGHT = 4;
const IMAGE = ["busybox:latest", "sleep", "100000"];

/** One way to start containers. */
interface Way {
  readonly name: string;
  start(size: number): Promise<void>;
  remove(): Promise<void>;
}

/**
 * Measures how long it takes to start 30 or 100 containers on three hosts. Compares fleet with
 * `docker run`, Docker Swarm and bare calls of the engines' API, which every orchestrator must
 * make. They take turns, so Docker Swarm has three hosts of its own.
 */
export async function run(): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const own = stack.adopt(await FleetLab.up("bench", 3), (lab) => lab.down());
  const { lab } = own;
  await own.form();
  const peer = stack.adopt(await FleetLab.up("benchswarm", 3), (lab) => lab.down()).lab;
  for (const host of peer.hosts) await host.stop("agent");
  await formSwarm(peer, 1);
  const ways: Way[] = [
    { name: "docker run", start: (size) => plain(lab, size), remove: () => clear(lab) },
    { name: "fleet", start: (size) => fleet(own, size), remove: () => removeFromFleet(own) },
    { name: "Swarm", start: (size) => swarm(peer, size), remove: () => removeFromSwarm(peer) },
    { name: "bare API", start: (size) => bare(lab, size), remove: () => clear(lab) },
  ];
  for (const size of SIZES) await compare(ways, size, own);
  await leaveSwarm(peer);
}

async function compare(ways: readonly Way[], size: number, own: FleetLab): Promise<void> {
  const rows = ways.map((way) => ({ ...way, seconds: [] as number[], cpu: [] as number[] }));
  for (let round = 0; round < ROUNDS; round++) {
    // Every other round runs backwards, so that a steady change of speed favours no way.
    for (const { name, start, remove, seconds, cpu } of round % 2 ? rows.toReversed() : rows) {
      const before = agentSeconds(own);
      seconds.push(await timed(() => start(size)) / 1000);
      cpu.push(agentSeconds(own) - before);
      console.log(`${name}, ${size} replicas: ${seconds.at(-1)!.toFixed(2)} s`);
      await remove();
    }
  }
  printTable([
    [`${size} replicas`, "time", ...rows.map(({ name }) => `of ${name}`), "CPU of fleet's agents"],
    ...rows.map(({ name, seconds, cpu }) => [
      name,
      `${median(seconds).toFixed(2)} s`,
      ...rows.map((other) => median(seconds.map((time, i) => time / other.seconds[i]!)).toFixed(2)),
      `${median(cpu).toFixed(2)} s`,
    ]),
  ]);
}

function agentSeconds({ lab }: FleetLab): number {
  return lab.hosts.reduce((sum, host) => sum + cpuSeconds(host.pid("agent")!), 0);
}

/** Calls `start` `size` times, with at most {@link IN_FLIGHT} calls at once for each host. */
async function spread<Host>(
  hosts: readonly Host[],
  size: number,
  start: (host: Host) => Promise<void>,
): Promise<void> {
  let started = 0;
  const worker = async (host: Host) => {
    while (started++ < size) await start(host);
  };
  await Promise.all(hosts.flatMap((host) => Array.from({ length: IN_FLIGHT }, () => worker(host))));
}

function plain(lab: Lab, size: number): Promise<void> {
  return spread(lab.hosts, size, async (host) => {
    const { code, stderr } = await host.docker(["run", "-d", ...IMAGE]);
    if (code !== 0) throw new Error(stderr);
  });
}

async function bare(lab: Lab, size: number): Promise<void> {
  using stack = new DisposableStack();
  const engines = lab.hosts.map(({ layout }) =>
    stack.adopt(new Engine(layout.engineSocket), (engine) => engine.close())
  );
  const body = { Image: IMAGE[0], Cmd: IMAGE.slice(1) };
  await spread(engines, size, async (engine) => {
    const { Id } = await engineJson<{ Id: string }>(engine, "POST", "/containers/create", { body });
    await engineCall(engine, "POST", `/containers/${Id}/start`);
  });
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

async function removeFromFleet(lab: FleetLab): Promise<void> {
  await lab.fleet("h1", "service", "rm", "web");
  await until("empty", async () => (await lab.containers("web")).length === 0, 60_000, 200);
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
  using client = unixHttpClient(socket);
  const runs = async () => {
    const answer = await fetch("http://127.0.0.1/services?status=true", { client } as RequestInit);
    const [service] = await answer.json() as { ServiceStatus: { RunningTasks: number } }[];
    return service?.ServiceStatus.RunningTasks === size;
  };
  await until("all tasks running", runs, 120_000, 100);
}
