import { until } from "@/src/adapters/lab_hosts/process.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { median, printTable, timed } from "./figures.ts";

const ROUNDS = 3;
const REPLICAS = 6;
const LOADS = [0, 30];
const WAIT_MS = 180_000;
/** How long systemd waits before it restarts an agent. */
const RESTART_AFTER_MS = 2_000;
const SERVICE = ["-d", "-q", "--no-resolve-image", "--stop-grace-period", "0s"];

/**
 * Measures how long it takes until the tasks of a lost machine run elsewhere, and how long a killed
 * agent takes to start again. Both durations are measured on an idle machine and under load. Also
 * counts the tasks that were replaced while the agent restarted.
 */
export async function run(): Promise<void> {
  const rows = [["load", "lost", "median", "max", "tasks replaced"]];
  const lab = await FleetLab.up("bench", 3);
  try {
    await lab.form();
    const create = ["service", "create", ...SERVICE, "--name", "web", "--replicas"];
    await lab.fleet("h1", ...create, String(REPLICAS), "busybox:latest", "sleep", "100000");
    for (const load of LOADS) {
      const machine: number[] = [];
      const agent: number[] = [];
      let replaced = 0;
      for (let round = 0; round < ROUNDS; round++) {
        await spread(lab);
        const hogs = burn(load);
        try {
          const before = await onH3(lab);
          await lab.host("h3").stop("agent", "SIGKILL");
          await new Promise((done) => setTimeout(done, RESTART_AFTER_MS));
          agent.push(await timed(() => lab.host("h3").startAgent()));
          await ready(lab);
          const after = await onH3(lab);
          replaced += before.filter((id) => !after.includes(id)).length;
          // Cut the link before starting the timer. This simulates a power failure, which is
          // instant, so the time that the cut takes must not be measured.
          await lab.host("h3").link("down");
          machine.push(
            await timed(() => until("elsewhere", () => isElsewhere(lab), WAIT_MS, 50)),
          );
        } finally {
          for (const hog of hogs) hog.kill("SIGKILL");
          await Promise.all(hogs.map(({ status }) => status));
        }
        await lab.host("h3").link("up");
        await ready(lab);
      }
      const line = (lost: string, times: number[], tasks: string) =>
        rows.push([String(load), lost, seconds(median(times)), seconds(Math.max(...times)), tasks]);
      line("machine: until its tasks run elsewhere", machine, "all");
      line("agent: start after kill -9", agent, String(replaced));
    }
  } finally {
    await lab.down();
  }
  printTable(rows);
}

const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`;

const burn = (count: number) =>
  Array.from(
    { length: count },
    () => new Deno.Command("sh", { args: ["-c", "while :; do :; done"] }).spawn(),
  );

const onH3 = async (lab: FleetLab) =>
  (await lab.containers("web")).filter(({ host }) => host === "h3").map(({ id }) => id);

const isElsewhere = async (lab: FleetLab) =>
  (await lab.containers("web")).filter(({ host }) => host !== "h3").length === REPLICAS;

const ready = (lab: FleetLab) =>
  until(
    "h3 ready",
    async () => /h3 +Ready/.test((await lab.try("h1", "node", "ls")).stdout),
    WAIT_MS,
  );

/** Replaces the tasks, so that some run on h3 again. */
async function spread(lab: FleetLab): Promise<void> {
  await lab.fleet("h1", "service", "update", "-d", "-q", "--force", "web");
  await until("tasks on h3", async () => (await onH3(lab)).length > 0, WAIT_MS);
  await lab.converged("web", REPLICAS);
}
