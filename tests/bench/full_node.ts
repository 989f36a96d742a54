/** One machine with many apps and containerd's image store, beside an empty machine. */
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { pause } from "@/src/base/abortable.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { BINARY, FleetLab } from "../lab/support/fleet_lab.ts";
import { cpuSeconds, median, memoryMib, printTable, timed } from "./figures.ts";

const APPS = 200;
const AT_ONCE = 4;
const ROUNDS = 5;
/** `fetch` refuses some lower ports, such as 10080. */
const FIRST_PORT = 20_000;
/** The work that follows a deployment must not slow the next one. */
const GAP_MS = 3_000;
/** By then, the agent has stopped checking its new networks. */
const CALM_MS = 150_000;
/** The agent's slowest regular work, the usage figures, runs once in this time. */
const IDLE_SECONDS = 300;

const { signal } = new AbortController();

const project = (port: number): string =>
  `services:
  web:
    image: busybox:latest
    command: [sh, -c, "echo hi >/index.html; exec httpd -f -h /"]
    restart: always
    stop_grace_period: 1s
    ports: ["${port}:80"]
  store:
    image: busybox:latest
    command: [sleep, "1000000"]
    restart: always
    stop_grace_period: 1s
    volumes: ["data:/data"]
volumes: { data: {} }
`;

/** Deploys 200 apps, or as many as the argument after `full-node` says. */
export async function run(): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const empty = stack.adopt(await oneNode("benchempty"), (lab) => lab.down());
  const full = stack.adopt(await oneNode("benchfull"), (lab) => lab.down());
  const apps = Number(Deno.args[1] ?? APPS);
  const numbers = Array.from({ length: apps }, (_, number) => number);
  await runPool(numbers, { limit: AT_ONCE, signal }, async (number) => void await up(full, number));
  await compareUps(empty, full, apps);
  await pause(CALM_MS, signal);
  await measureIdle(full);
}

async function oneNode(name: string): Promise<FleetLab> {
  const engineSettings = { features: { "containerd-snapshotter": true } };
  const lab = await FleetLab.up(name, 1, { engineSettings });
  await lab.form();
  return lab;
}

/** Returns the time of the command, in milliseconds. */
async function up(lab: FleetLab, number: number): Promise<number> {
  const host = lab.host("h1");
  const cwd = `${host.layout.folder}/apps/app${number}`;
  await Deno.mkdir(cwd, { recursive: true });
  await Deno.writeTextFile(`${cwd}/compose.yaml`, project(FIRST_PORT + number));
  return await timed(() =>
    must([BINARY, "up", "-d"], { cwd, env: host.env(), timeoutMs: 300_000 })
  );
}

/** The machines take turns, so that other work slows both alike. */
async function compareUps(empty: FleetLab, full: FleetLab, first: number): Promise<void> {
  const rounds: { emptyMs: number; fullMs: number }[] = [];
  for (let number = first; number < first + ROUNDS; number++) {
    await pause(GAP_MS, signal);
    const emptyMs = await up(empty, number);
    await pause(GAP_MS, signal);
    rounds.push({ emptyMs, fullMs: await up(full, number) });
  }
  const seconds = (times: readonly number[]): string => `${(median(times) / 1000).toFixed(2)} s`;
  printTable([
    ["fleet up", "first apps", `after ${first} apps`, "ratio"],
    [
      `median of ${ROUNDS}`,
      seconds(rounds.map(({ emptyMs }) => emptyMs)),
      seconds(rounds.map(({ fullMs }) => fullMs)),
      median(rounds.map(({ emptyMs, fullMs }) => fullMs / emptyMs)).toFixed(2),
    ],
  ]);
}

async function measureIdle(lab: FleetLab): Promise<void> {
  const agent = lab.host("h1").pid("agent")!;
  const engine = lab.host("h1").pid("dockerd")!;
  const meters: Record<string, () => number> = {
    "agent": () => cpuSeconds(agent),
    "agent and its programs": () => cpuSeconds(agent, { withChildren: true }),
    "dockerd": () => cpuSeconds(engine),
  };
  const starts = Object.entries(meters).map(([name, read]) => ({ name, read, before: read() }));
  const memory: number[] = [];
  for (let second = 0; second < IDLE_SECONDS; second++) {
    await pause(1_000, signal);
    memory.push(memoryMib(agent, "VmRSS"));
  }
  const share = (used: number): string => `${(used / IDLE_SECONDS * 100).toFixed(2)} % of a core`;
  printTable([
    ...starts.map(({ name, read, before }) => [`idle ${name}`, share(read() - before)]),
    ["agent's RSS: median", `${median(memory).toFixed(0)} MiB`],
    ["agent's RSS: peak", `${Math.max(...memory).toFixed(0)} MiB`],
  ]);
}
