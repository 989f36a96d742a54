import { until } from "../../src/adapters/lab_hosts/process.ts";
import { FleetLab } from "../support/fleet_lab.ts";
import { cpuSeconds, printTable } from "./figures.ts";

/**
 * How long to wait after an agent starts or joins a cluster, so that the agent can release the
 * memory that starting or joining needed.
 */
const CALM_SECONDS = 60;
const SECONDS = 60;

/**
 * Measures the memory and CPU time of idle agents. First measures a sole manager, a worker and an
 * agent outside any cluster, then the leader and a follower in a three-manager cluster.
 */
export async function run(): Promise<void> {
  const lab = await FleetLab.up("bench", 3);
  const rows = [["agent", "RSS", "without mapped files", "CPU of one core"]];
  try {
    await lab.fleet("h1", "init", "--advertise-addr", lab.host("h1").address);
    const join = async (host: string, role: string) => {
      const token = (await lab.fleet("h1", "join-token", "-q", role)).trim();
      await lab.fleet(host, "join", "--token", token, `${lab.host("h1").address}:2377`);
    };
    await join("h2", "worker");
    rows.push(
      ...await measured(lab, [["h1", "manager"], ["h2", "worker"], ["h3", "outside"]]),
    );
    await join("h3", "manager");
    await lab.fleet("h1", "node", "promote", "h2");
    await until(
      "three managers",
      async () => /3 managers, 3 reachable/.test((await lab.try("h1", "info")).stdout),
    );
    rows.push(...await measured(lab, [["h1", "leader of three"], ["h3", "follower"]]));
  } finally {
    await lab.down();
  }
  printTable(rows);
}

async function measured(
  lab: FleetLab,
  hosts: readonly (readonly [host: string, role: string])[],
): Promise<string[][]> {
  await new Promise((resolve) => setTimeout(resolve, CALM_SECONDS * 1000));
  const before = hosts.map(([host]) => cpuSeconds(lab.host(host).pid("agent")!));
  await new Promise((resolve) => setTimeout(resolve, SECONDS * 1000));
  return hosts.map(([host, role], i) => {
    const pid = lab.host(host).pid("agent")!;
    const share = (cpuSeconds(pid) - before[i]!) / SECONDS;
    return [role, memory(pid, "VmRSS"), memory(pid, "RssAnon"), `${(share * 100).toFixed(2)} %`];
  });
}

function memory(pid: number, field: string): string {
  const status = Deno.readTextFileSync(`/proc/${pid}/status`);
  return `${(Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1]) / 1024).toFixed(0)} MiB`;
}
