import { fetchCompose } from "@/scripts/fetch_compose.ts";
import { engineFolder } from "@/scripts/fetch_engine.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { pause } from "@/src/base/abortable.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { BINARY, FleetLab } from "../lab/support/fleet_lab.ts";
import { median, printTable, timed } from "./figures.ts";
import { untilAnswer } from "./many_apps.ts";

const ROUNDS = Number(Deno.env.get("ROUNDS") ?? 3);
/** `fetch` refuses some lower ports, such as 10080. */
const FIRST_PORT = 20_000;
/** A person's pauses. Work that a command leaves behind must not slow down the other side. */
const [PAUSE_MS, LONG_PAUSE_MS] = [1_000, 7_000];
const VISIT_EVERY_MS = 20;
const NEVER = new AbortController().signal;

const numbers = (text: string): number[] => text.split(",").map(Number);

const service = (more: object): object => ({
  ...{ image: "busybox:latest", restart: "unless-stopped", init: true, pull_policy: "never" },
  ...{ command: ["sleep", "9999"], ...more },
});
const web = (port: number, more: object = {}): object =>
  service({
    command: ["sh", "-c", "echo $$V >/index.html; exec httpd -f -h /"],
    ...{ ports: [`${port}:80`], environment: { V: "a" }, ...more },
  });
const project = (port: number, V: string): string =>
  JSON.stringify({
    services: {
      db: service({ volumes: ["rows:/rows"] }),
      cache: service({}),
      web: web(port, {
        depends_on: ["db", "cache"],
        environment: { V },
        volumes: ["files:/files"],
      }),
    },
    volumes: { rows: {}, files: {} },
  });

/** The day's commands. `V` is the value of the one variable in the file. */
const DAY: readonly { title: string; line: string; V: string; settles?: true }[] = [
  { title: "up -d", line: "up -d", V: "a", settles: true },
  { title: "up -d, nothing changed", line: "up -d", V: "a" },
  { title: "up -d, one variable changed", line: "up -d", V: "b", settles: true },
  ...["ps", "logs", "exec -T db true", "run --rm -T cache true", "restart web", "stop", "start"]
    .map((line) => ({ title: line, line, V: "b" })),
  { title: "down", line: "down", V: "b" },
];

interface Side {
  readonly port: number;
  /** Writes the compose file, and returns the time of the command. */
  run(line: string, V: string): Promise<number>;
}

/**
 * Times a day's commands for three plain services, with `fleet compose` and Docker Compose in
 * turns, on Engine 28. `daily 1,2 1,100` chooses the numbers of hosts and of other apps, and
 * the variables `FLEET` and `COMPOSE` choose other executables.
 */
export async function run(): Promise<void> {
  const compose = Deno.env.get("COMPOSE") ?? await fetchCompose();
  const fleet = Deno.env.get("FLEET") ?? BINARY;
  for (const hosts of numbers(Deno.args[1] ?? "1,2")) {
    await using stack = new AsyncDisposableStack();
    const lab = stack.adopt(
      await FleetLab.up("benchday", hosts, { engines: [engineFolder("sid")], binary: [fleet] }),
      (lab) => lab.down(),
    );
    const root = stack.adopt(
      await Deno.makeTempDir(),
      (path) => Deno.remove(path, { recursive: true }),
    );
    await lab.form();
    const host = lab.host("h1");
    const env = { ...host.env(), DOCKER_HOST: `unix://${host.layout.engineSocket}` };
    const call = async (name: string, file: string, argv: readonly string[]): Promise<number> => {
      const cwd = `${root}/${name}`;
      await Deno.mkdir(cwd, { recursive: true });
      await Deno.writeTextFile(`${cwd}/compose.yaml`, file);
      return await timed(() => must(argv, { cwd, env, timeoutMs: 300_000 }));
    };
    const side = (name: string, port: number, ...program: string[]): Side => ({
      port,
      run: (line, V) => call(name, project(port, V), [...program, ...line.split(" ")]),
    });
    const sides = [side("ours", 8082, fleet, "compose"), side("theirs", 8081, compose)];
    let deployed = 0;
    for (const count of numbers(Deno.args[2] ?? "1,100")) {
      const ports = Array.from({ length: count }, (_, i) => FIRST_PORT + i).slice(deployed);
      await runPool(
        ports,
        { limit: 3 },
        (port) =>
          call(`app${port}`, JSON.stringify({ services: { web: web(port) } }), [fleet, "up"]),
      );
      deployed = count;
      await pause(LONG_PAUSE_MS, NEVER);
      await measure(`${hosts} host(s), ${count} other app(s)`, sides, host.address);
    }
  }
}

async function measure(heading: string, sides: readonly Side[], address: string): Promise<void> {
  const times = DAY.map(() => sides.map((): number[] => []));
  const gaps = sides.map((): number[] => []);
  const turns = (round: number) => round % 2 ? [...sides.keys()].reverse() : [...sides.keys()];
  for (let round = 0; round < ROUNDS; round++) {
    for (const [step, { line, V, settles }] of DAY.entries()) {
      for (const i of turns(round)) {
        if (line === "down") gaps[i]!.push(await timeWithoutService(sides[i]!, address));
        times[step]![i]!.push(await sides[i]!.run(line, V));
        await pause(PAUSE_MS, NEVER);
      }
      if (settles) await pause(LONG_PAUSE_MS, NEVER);
    }
  }
  const medians = times.map((step) => step.map(median));
  const row = (title: string, [ours = 0, theirs = 0]: readonly number[]): string[] => [
    ...[title, ours.toFixed(0), theirs.toFixed(0), (ours / theirs).toFixed(2)],
  ];
  printTable([
    [heading, "fleet, ms", "Compose, ms", "ratio"],
    ...DAY.map(({ title }, step) => row(title, medians[step]!)),
    row("all", sides.map((_, i) => medians.reduce((sum, step) => sum + step[i]!, 0))),
    row("without service", gaps.map(median)),
  ]);
}

/** The time from the old container's last answer to the new one's first, as one variable changes. */
async function timeWithoutService({ port, run }: Side, address: string): Promise<number> {
  await untilAnswer(address, port, "b\n");
  let lastMs = performance.now();
  const visit = (): Promise<string> =>
    fetch(`http://${address}:${port}/`, { signal: AbortSignal.timeout(100) })
      .then((response) => response.text()).catch(() => "");
  const visits = async (): Promise<number> => {
    for (const signal = AbortSignal.timeout(60_000);; await pause(VISIT_EVERY_MS, signal)) {
      signal.throwIfAborted();
      const page = await visit();
      if (page === "c\n") return performance.now() - lastMs;
      if (page === "b\n") lastMs = performance.now();
    }
  };
  const [gapMs] = await Promise.all([visits(), run("up -d", "c")]);
  await pause(LONG_PAUSE_MS, NEVER);
  return gapMs;
}
