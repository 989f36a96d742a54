import { fetchCompose } from "../../scripts/fetch_compose.ts";
import { engineFolder } from "../../scripts/fetch_engine.ts";
import { must } from "../../src/adapters/lab_hosts/process.ts";
import { BINARY, FleetLab } from "../lab/support/fleet_lab.ts";
import { median, printTable, timed } from "./figures.ts";
import { measureManyApps, seconds, untilAnswer } from "./many_apps.ts";

const ROUNDS = 5;
const APPS = 200;
const FIRST_PORT = 8400;
const SERVICES = {
  db: { volumes: ["rows:/rows"], healthcheck: { test: "wget -qO- 127.0.0.1", interval: "1s" } },
  cache: {},
  search: {},
  api: { depends_on: { db: { condition: "service_healthy" } } },
  worker: { depends_on: ["db", "cache"] },
  web: { depends_on: ["api"] },
};
const PROJECT = JSON.stringify({
  services: Object.fromEntries(
    Object.entries(SERVICES).map(([name, own], i) => [name, {
      image: "busybox:latest",
      command: "sh -c 'echo hello >/index.html; exec httpd -f -h /'",
      restart: "unless-stopped",
      stop_grace_period: "0s",
      ports: [`${FIRST_PORT + i}:80`],
      ...own,
    }]),
  ),
  volumes: { rows: {} },
});

/**
 * Measures the time until a new project of six services answers, with `fleet up` on two hosts and
 * with `docker compose up --wait` on one of them, both with Engine 28. They take turns. Then
 * it deploys 200 apps, or as many as the argument after `up` says.
 */
export async function run(): Promise<void> {
  const compose = await fetchCompose();
  await using stack = new AsyncDisposableStack();
  const lab = stack.adopt(
    await FleetLab.up("benchup", 2, { engines: [engineFolder("sid")] }),
    (lab) => lab.down(),
  );
  const cwd = stack.adopt(
    await Deno.makeTempDir(),
    (path) => Deno.remove(path, { recursive: true }),
  );
  await Deno.writeTextFile(`${cwd}/compose.yaml`, PROJECT);
  await lab.form();
  const host = lab.host("h1");
  const ways = [["compose", compose], ["fleet", BINARY]].map(([name, program]) => ({
    name: name!,
    program: program!,
    rounds: [] as number[][],
  }));
  for (let round = 0; round < ROUNDS; round++) {
    for (const { name, program, rounds } of round % 2 ? ways.toReversed() : ways) {
      const env = {
        ...host.env(),
        DOCKER_HOST: `unix://${host.layout.engineSocket}`,
        COMPOSE_PROJECT_NAME: `${name}${round}`,
      };
      const call = (...args: string[]) =>
        timed(async () => void await must([program, ...args], { cwd, env, timeoutMs: 120_000 }));
      const first = await Promise.all([timed(() => allAnswer(host.address)), call("up", "--wait")]);
      rounds.push([...first, await call("up", "--wait")]);
      console.log(`${name}: ${rounds.at(-1)!.map(seconds).join(", ")}`);
      await call("down");
    }
  }
  printTable([
    ["six services", "docker compose up --wait", "fleet up", "ratio"],
    ...["all answer", "the command returns", "nothing has changed"].map((title, i) => {
      const [theirs, ours] = ways.map(({ rounds }) => median(rounds.map((times) => times[i]!)));
      return [title, seconds(theirs!), seconds(ours!), (ours! / theirs!).toFixed(2)];
    }),
  ]);
  await measureManyApps(lab, cwd, Number(Deno.args[1] ?? APPS));
}

async function allAnswer(address: string): Promise<void> {
  for (const i of Object.keys(SERVICES).keys()) {
    await untilAnswer(address, FIRST_PORT + i, "hello\n");
  }
}
