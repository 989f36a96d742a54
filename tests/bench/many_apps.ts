import { must, until } from "@/src/adapters/lab_hosts/process.ts";
import { BINARY, type FleetLab } from "../lab/support/fleet_lab.ts";
import { median, printTable, timed } from "./figures.ts";

/** `fetch` refuses some lower ports, such as 10080. */
const FIRST_PORT = 20_000;
/** Single deployments vary, so the table also has the median of this many. */
const SAMPLE = 10;

const project = (port: number): string =>
  JSON.stringify({
    services: {
      web: {
        image: "busybox:latest",
        command: `sh -c 'echo ${port} >/index.html; exec httpd -f -h /'`,
        restart: "unless-stopped",
        stop_grace_period: "0s",
        ports: [`${port}:80`],
      },
    },
  });

/**
 * Measures `fleet up` for one app after the other, each with a network and a published port, while
 * the earlier ones run. In the end, every app must answer on every host.
 */
export async function measureManyApps(lab: FleetLab, cwd: string, count: number): Promise<void> {
  const times: number[] = [];
  for (let i = 0; i < count; i++) {
    await Deno.writeTextFile(`${cwd}/compose.yaml`, project(FIRST_PORT + i));
    const env = { ...lab.host("h1").env(), COMPOSE_PROJECT_NAME: `app${i}` };
    const up = () => must([BINARY, "up", "--wait"], { cwd, env, timeoutMs: 120_000 });
    times.push(await timed(async () => void await up()));
    if (times.length % SAMPLE > 0) continue;
    console.log(`${times.length} apps: ${seconds(median(times.slice(-SAMPLE)))}`);
  }
  for (const { address } of lab.lab.hosts) {
    for (let port = FIRST_PORT; port < FIRST_PORT + count; port++) {
      await untilAnswer(address, port, `${port}\n`);
    }
  }
  const row = (title: string, first: number, last: number): string[] => [
    ...[title, seconds(first), seconds(last), (last / first).toFixed(2)],
  ];
  printTable([
    [`fleet up of ${count} apps`, "first", "last", "ratio"],
    row("one app", times[0]!, times.at(-1)!),
    row(`median of ${SAMPLE}`, median(times.slice(0, SAMPLE)), median(times.slice(-SAMPLE))),
  ]);
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`;

export async function untilAnswer(address: string, port: number, page: string): Promise<void> {
  const answers = () =>
    fetch(`http://${address}:${port}/`, { signal: AbortSignal.timeout(200) })
      .then((response) => response.text()).then((text) => text === page, () => false);
  await until(`${address}:${port} answers`, answers, 120_000, 25);
}
