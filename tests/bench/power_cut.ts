import { type FleetLab, withFleetLab } from "../lab/support/fleet_lab.ts";
import { inContainer, outages, outageText } from "../lab/support/outage.ts";
import { until } from "../support/until.ts";
import { printTable } from "./figures.ts";
import { formSwarm } from "./swarm_peer.ts";

const WATCH_MS = 30_000;
const SERVE = ["busybox:latest", "sh", "-c", "hostname >/index.html; exec httpd -f -p 80 -h /"];

/**
 * Measures for how long a container's requests fail after the other of two hosts has lost power.
 * Docker Swarm is measured by names only, because its other ways need IPVS: see `vm_power_cut.ts`.
 */
export async function run(): Promise<void> {
  const rows = [["lost", "", "names of tasks", "virtual address", "published port"]];
  for (const [lost, role] of [["h2", "the worker"], ["h1", "the only manager"]] as const) {
    for (const isFleet of [true, false]) {
      await withFleetLab("bench", 2, async (lab) => {
        rows.push([role, isFleet ? "fleet" : "Docker Swarm", ...await measure(lab, isFleet, lost)]);
        console.log(rows.at(-1)!.join(", "));
      });
    }
  }
  printTable(rows);
}

async function measure(lab: FleetLab, isFleet: boolean, lost: string): Promise<string[]> {
  if (isFleet) await lab.form();
  else {
    for (const host of lab.lab.hosts) await host.stop("agent");
    await formSwarm(lab.lab, 1);
  }
  const docker = (...args: string[]) =>
    isFleet ? lab.tryDocker("h1", args) : lab.host("h1").docker(args);
  await docker("network", "create", "-d", "overlay", "back");
  await docker(
    ...["service", "create", "-d", "--no-resolve-image", "--name", "web", "--mode", "global"],
    ...["--network", "back", isFleet ? "--publish=8080:80" : "--endpoint-mode=dnsrr", ...SERVE],
  );
  await until("both tasks run", async () => /2\/2/.test((await docker("service", "ls")).stdout));
  const { host, id } = (await lab.containers("web")).find(({ host }) => host !== lost)!;
  const survivor = lab.host(host);
  let crash: Promise<void> | undefined;
  const times = await outages({
    enter: await inContainer(survivor, id),
    targets: ["tasks.web:80", ...isFleet ? ["web:80", `${survivor.address}:8080`] : []],
    // The link goes first: a machine without power closes no connection.
    strike: async () => {
      await lab.host(lost).link("down");
      crash = lab.host(lost).crash();
    },
    watchMs: WATCH_MS,
  });
  await crash;
  return times.map((ms) => outageText(ms, WATCH_MS));
}
