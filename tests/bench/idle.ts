import { until } from "@/src/adapters/lab_hosts/process.ts";
import { loadNetworkImage, NETWORK_IMAGE } from "../lab/support/network_image.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { cpuSeconds, median, memoryMib, printTable } from "./figures.ts";

/**
 * How long to wait after the clusters are formed. By then, the agents have released the memory that
 * starting and joining needed, and have stopped checking their new networks.
 */
const CALM_SECONDS = 150;
const SECONDS = 120;

/**
 * Measures the memory and CPU time of idle agents in each role, all at the same time. The CPU time
 * includes the programs that an agent starts. Memory rises and falls, so it is read each second.
 */
export async function run(): Promise<void> {
  const labs: FleetLab[] = [];
  const up = async (name: string, hosts: number) => {
    labs.push(await FleetLab.up(name, hosts));
    return labs.at(-1)!;
  };
  try {
    const roles = [
      ...await oneManager(await up("bench", 3)),
      ...await threeManagers(await up("bench3", 3)),
      ...await withTasks(await up("benchtasks", 2)),
    ];
    await wait(CALM_SECONDS);
    const used = (pid: number) => cpuSeconds(pid, { withChildren: true });
    const before = roles.map(([, pid]) => used(pid));
    const readings = roles.map(() => ({ rss: [] as number[], anonymous: [] as number[] }));
    for (let second = 0; second < SECONDS; second++) {
      await wait(1);
      for (const [i, [, pid]] of roles.entries()) {
        readings[i]!.rss.push(memoryMib(pid, "VmRSS"));
        readings[i]!.anonymous.push(memoryMib(pid, "RssAnon"));
      }
    }
    printTable([
      ["agent", "RSS: median", "peak", "peak without mapped files", "CPU of one core"],
      ...roles.map(([role, pid], i) => [
        role,
        `${median(readings[i]!.rss).toFixed(0)} MiB`,
        `${Math.max(...readings[i]!.rss).toFixed(0)} MiB`,
        `${Math.max(...readings[i]!.anonymous).toFixed(0)} MiB`,
        `${((used(pid) - before[i]!) / SECONDS * 100).toFixed(2)} %`,
      ]),
    ]);
  } finally {
    for (const lab of labs) await lab.down();
  }
}

type Role = readonly [name: string, pid: number];

const role = (name: string, lab: FleetLab, host: string): Role => [
  name,
  lab.host(host).pid("agent")!,
];

async function oneManager(lab: FleetLab): Promise<Role[]> {
  const { address } = lab.host("h1");
  await lab.fleet("h1", "init", "--advertise-addr", address);
  const token = (await lab.fleet("h1", "join-token", "-q", "worker")).trim();
  await lab.fleet("h2", "join", "--token", token, `${address}:2377`);
  return [role("only manager", lab, "h1"), role("worker", lab, "h2"), role("outside", lab, "h3")];
}

async function threeManagers(lab: FleetLab): Promise<Role[]> {
  await lab.form({ managers: 3 });
  await until(
    "three managers",
    async () => /3 managers, 3 reachable/.test((await lab.try("h1", "info")).stdout),
  );
  return [role("leader of three", lab, "h1"), role("follower", lab, "h3")];
}

async function withTasks(lab: FleetLab): Promise<Role[]> {
  await lab.form();
  await loadNetworkImage(lab.lab.hosts);
  await lab.docker("h1", "network", "create", "-d", "overlay", "back");
  await lab.docker(
    "h1",
    ...["service", "create", "--detach", "--no-resolve-image", "--name", "web", "--replicas", "6"],
    ...["--network", "back", "--publish", "8080:80", NETWORK_IMAGE, "sleep", "100000"],
  );
  await lab.converged("web", 6);
  return [role("worker with 3 tasks, a network and a published port", lab, "h2")];
}

const wait = (seconds: number) => new Promise((resolve) => setTimeout(resolve, seconds * 1000));
