import { limitProcessor } from "../lab/support/home_server/limits.ts";
import type { HomeHost } from "../lab/support/home_server/home_host.ts";
import { PROJECTS, withHomeServer } from "../lab/support/home_server/home_server.ts";
import { loadProxyImage } from "../lab/support/proxy_image.ts";
import { cpuSeconds, median, memoryMib, printTable } from "./figures.ts";

const APPS = 30;
const DEFAULT_MINUTES = 60;
const ROWS = 6;
const FIRST_PORT = 20_000;
const DOMAIN = "shop.lan";

/**
 * Measures the memory of a home server's only agent, which has 30 apps, a domain and a job each
 * minute. After the deployments, the agent, the engine and all containers share a quarter of a
 * core. Memory is read each second. `bench memory 10` measures for ten minutes.
 */
export async function run(): Promise<void> {
  const minutes = Number(Deno.args[1] ?? DEFAULT_MINUTES);
  if (!(minutes >= 1)) throw new Error(`${Deno.args[1]} is no number of minutes`);
  await withHomeServer(`memory${Deno.pid}`, {}, async (server) => {
    await server.form();
    const host = server.host("h1");
    await deployApps(host);
    await limitProcessor(host, 0.25);
    const pid = host.labHost.pid("agent")!;
    const rows = [["until", "RSS: median", "peak", "peak without mapped files", "CPU of one core"]];
    for (let row = 1; row <= ROWS; row++) {
      rows.push([`${(minutes * row / ROWS).toFixed(1)} min`, ...await watch(pid, minutes / ROWS)]);
      console.log(rows.at(-1)!.join("  "));
    }
    printTable(rows);
    // A figure counts only if the agent has done its work.
    console.log(await host.sh("fleet service ls; fleet service ps app0_job"));
    await host.sh(`curl -fsS -H 'Host: ${DOMAIN}' http://${host.address}/`);
  });
}

/** Each app has a network, a folder and a published port. The first has the domain and the job. */
async function deployApps(host: HomeHost): Promise<void> {
  await loadProxyImage([host.labHost]);
  const image = "busybox:latest";
  const job = {
    ...{ image, command: ["sleep", "2"] },
    deploy: { labels: { "fleet.schedule": "@every 1m" } },
  };
  for (let i = 0; i < APPS; i++) {
    const web = {
      ...{ image, init: true, restart: "unless-stopped", volumes: ["./data:/data"] },
      command: "sh -c 'echo hello >/data/index.html; exec httpd -f -h /data'",
      ports: [`${FIRST_PORT + i}:80`],
    };
    const cwd = `${PROJECTS}/app${i}`;
    await host.writeProject(cwd, {
      services: i === 0 ? { web: { ...web, "x-domains": [`${DOMAIN}:80`] }, job } : { web },
    });
    await host.sh("fleet up", { cwd });
  }
}

async function watch(pid: number, minutes: number): Promise<string[]> {
  const [began, cpuBefore] = [performance.now(), cpuSeconds(pid, { withChildren: true })];
  const [rss, anonymous]: [number[], number[]] = [[], []];
  while (performance.now() - began < minutes * 60_000) {
    await new Promise((resolve) => setTimeout(resolve, 1000));
    rss.push(memoryMib(pid, "VmRSS"));
    anonymous.push(memoryMib(pid, "RssAnon"));
  }
  const share = (cpuSeconds(pid, { withChildren: true }) - cpuBefore) / (minutes * 60);
  return [
    ...[median(rss), Math.max(...rss), Math.max(...anonymous)].map((n) => `${n.toFixed(0)} MiB`),
    `${(share * 100).toFixed(1)} %`,
  ];
}
