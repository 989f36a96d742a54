import { must } from "@/src/adapters/lab_hosts/process.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { median, printTable, timed } from "./figures.ts";

const ROUNDS = 3;
const BYTES = 1_000_000_000;
const FILES = 50;
const PORT = 4022;
const PEER = "rsync, then rsync --checksum";

/**
 * Measures moving a 1 GB volume to another host, beside `rsync` over SSH between the same hosts.
 * Both copy the data once while tasks could run. The pause is the rest: fleet's last pass, or a
 * second `rsync --checksum`. Both end with the data on the target's disk.
 */
export async function run(): Promise<void> {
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
