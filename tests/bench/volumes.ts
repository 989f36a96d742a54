import { must } from "@/src/adapters/lab_hosts/process.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { isEmpty } from "@/src/features/volumes/disks/adapters/folders.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { until } from "../support/until.ts";
import { cpuSeconds, median, printTable, timed } from "./figures.ts";
import { deployFilled, shapeNamed } from "./filled_app.ts";

const ROUNDS = 3;
const BYTES = 1_000_000_000;
const FILES = 50;
const PORT = 4022;
const PEER = "rsync, then rsync --checksum";
const SET_ASIDE_MS = 120_000;

/** `bench volumes` moves large files. `bench volumes 100000 [deep]` moves that many small ones. */
export function run(): Promise<void> {
  return Deno.args[1] === undefined ? largeFiles() : manyFiles(Number(Deno.args[1]));
}

/** Measures the processor time of a whole `fleet stack move`, beside a local `rsync`. */
async function manyFiles(count: number): Promise<void> {
  const shape = shapeNamed(Deno.args[2]);
  const lab = await FleetLab.up("benchvolumes", 2);
  const folder = await Deno.makeTempDir({ dir: "/var/tmp", prefix: "bench-volumes-" });
  try {
    await lab.form();
    await lab.fleet("h1", "node", "update", "--availability", "pause", "h2");
    const data = await deployFilled({ lab, folder }, "many", count, shape);
    await lab.fleet("h1", "node", "update", "--availability", "active", "h2");
    const pids = [Deno.pid, lab.host("h1").pid("agent")!, lab.host("h2").pid("agent")!];
    const rsync = await measure(pids, folder, async () => {
      const args = ["-aHAXS", "--numeric-ids", `${data}/`, `${folder}/copy`];
      await must(["rsync", ...args], { timeoutMs: 600_000 });
      await must(["sync", "-f", folder]);
    });
    const move = await measure(pids, folder, async () => {
      await lab.fleet("h1", "stack", "move", "many", "h2");
      // The emptied volume can stay.
      await until("the old data is set aside", () => isEmpty(data), SET_ASIDE_MS);
    });
    const { Mountpoint } = await lab.get<{ Mountpoint: string }>("h2", "/volumes/many_data");
    await must(["diff", "-r", Mountpoint, `${folder}/copy`], { timeoutMs: 600_000 });
    printTable([
      [`${count} files`, "time", "CPU"],
      ["stack move", ...move],
      ["a local rsync", ...rsync],
    ]);
  } finally {
    await lab.down();
    await Deno.remove(folder, { recursive: true });
  }
}

/** The time of `work`, and what it costs these processes and their children. */
async function measure(
  pids: readonly number[],
  folder: string,
  work: () => Promise<void>,
): Promise<string[]> {
  const cpuOfAll = () =>
    pids.reduce((sum, pid) => sum + cpuSeconds(pid, { withChildren: true }), 0);
  // Neither side may pay for the other's writes.
  await must(["sync", "-f", folder]);
  const cpuBefore = cpuOfAll();
  const seconds = await timed(work) / 1_000;
  return [seconds, cpuOfAll() - cpuBefore].map((time) => `${time.toFixed(1)} s`);
}

/**
 * Measures moving a 1 GB volume to another host, beside `rsync` over SSH between the same hosts.
 * Both copy the data once while tasks could run. The pause is the rest: fleet's last pass, or a
 * second `rsync --checksum`. Both end with the data on the target's disk.
 */
async function largeFiles(): Promise<void> {
  const lab = await FleetLab.up("benchvolumes", 2);
  const folder = await Deno.makeTempDir({ prefix: "bench-volumes-" });
  try {
    await lab.form();
    await startSshd(lab.host("h2"), folder);
    const times: Record<string, { allMs: number; pauseMs: number }[]> = { fleet: [], [PEER]: [] };
    for (let round = 0; round < ROUNDS; round++) {
      const name = `data${round}`;
      const from = await volumeFolder(lab.host("h1"), name);
      const each = Math.floor(BYTES / FILES);
      const fill = `for i in $(seq ${FILES}); do head -c ${each} /dev/urandom >"$1/$i"; done; sync`;
      await must(["sh", "-c", fill, "sh", from]);
      const copy = `${folder}/copy${round}/`;
      // Measure fleet last, because `fleet volume move` takes away the data that rsync needs.
      await must(["sync"]);
      const firstMs = await timed(() => withRsync(lab, from, copy, folder, []));
      const pauseMs = await timed(() => withRsync(lab, from, copy, folder, ["--checksum"]));
      times[PEER]!.push({ allMs: firstMs + pauseMs, pauseMs });
      await must(["rm", "-rf", copy]);
      await must(["sync"]);
      const allMs = await timed(async () => {
        console.log((await lab.fleet("h1", "volume", "move", name, "h2")).trim());
      });
      const { LastMove } = await lab.get<Volume>("h1", `/fleet/volumes/${name}`);
      times["fleet"]!.push({ allMs, pauseMs: LastMove!.PauseMs! });
      await lab.fleet("h1", "volume", "rm", "--yes", "--node", "h2", name);
      await lab.fleet("h1", "volume", "prune", "--yes");
    }
    const seconds = (all: number[]) => `${(median(all) / 1000).toFixed(1)} s`;
    printTable([
      ["", `${BYTES / 1e9} GB to another host`, "pause"],
      ...Object.entries(times).map(([way, all]) => [
        way,
        seconds(all.map(({ allMs }) => allMs)),
        seconds(all.map(({ pauseMs }) => pauseMs)),
      ]),
    ]);
  } finally {
    await must(["sh", "-c", `kill "$(cat ${folder}/pid)" 2>/dev/null; true`]);
    await lab.down();
    await must(["rm", "-rf", folder]);
  }
}

async function withRsync(
  lab: FleetLab,
  from: string,
  to: string,
  folder: string,
  options: readonly string[],
): Promise<void> {
  const ssh = `ssh -p ${PORT} -i ${folder}/key -o StrictHostKeyChecking=no ` +
    "-o UserKnownHostsFile=/dev/null -o LogLevel=ERROR";
  const target = `root@${lab.host("h2").address}:${to}`;
  const { code, stderr } = await lab.host("h1").exec(
    ["rsync", "-aHAXS", "--numeric-ids", ...options, "-e", ssh, `${from}/`, target],
    { timeoutMs: 120_000 },
  );
  if (code !== 0) throw new Error(stderr);
  await must(["sync", "-f", to]);
}

async function startSshd(host: LabHost, folder: string): Promise<void> {
  await host.exec(["mkdir", "-p", "/run/sshd"]);
  for (const name of ["host", "key"]) {
    await must(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", `${folder}/${name}`]);
  }
  const settings = {
    Port: PORT,
    HostKey: `${folder}/host`,
    PidFile: `${folder}/pid`,
    AuthorizedKeysFile: `${folder}/key.pub`,
    StrictModes: "no",
    PermitRootLogin: "yes",
  };
  const options = Object.entries(settings).flatMap(([key, value]) => ["-o", `${key}=${value}`]);
  const { code, stderr } = await host.exec(["/usr/sbin/sshd", "-f", "/dev/null", ...options]);
  if (code !== 0) throw new Error(stderr);
}

async function volumeFolder(host: LabHost, name: string): Promise<string> {
  await host.docker(["volume", "create", name]);
  const { stdout } = await host.docker(["volume", "inspect", "-f", "{{.Mountpoint}}", name]);
  return stdout.trim();
}
