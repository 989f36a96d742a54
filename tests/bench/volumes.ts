import { must } from "../../src/adapters/lab_hosts/process.ts";
import type { LabHost } from "../../src/adapters/lab_hosts/host.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { median, printTable, timed } from "./figures.ts";

const ROUNDS = 3;
const BYTES = 1_000_000_000;
const FILES = 50;
const PORT = 4022;

/**
 * Measures moving a 1 GB volume to another host, and compares the time with `rsync` over SSH
 * between the same hosts. fleet's time includes the final copy pass, the verification of the copy
 * and the removal of the old data.
 */
export async function run(): Promise<void> {
  const lab = await FleetLab.up("benchvolumes", 2);
  const folder = await Deno.makeTempDir({ prefix: "bench-volumes-" });
  try {
    await lab.form();
    await startSshd(lab.host("h2"), folder);
    const times: Record<string, number[]> = { fleet: [], "rsync over SSH": [] };
    for (let round = 0; round < ROUNDS; round++) {
      const name = `data${round}`;
      const from = await volumeFolder(lab.host("h1"), name);
      const each = Math.floor(BYTES / FILES);
      const fill = `for i in $(seq ${FILES}); do head -c ${each} /dev/urandom >"$1/$i"; done; sync`;
      await must(["sh", "-c", fill, "sh", from]);
      const copy = `${folder}/copy${round}/`;
      // Measure fleet last, because `fleet volume move` deletes the source data that rsync needs.
      await must(["sync"]);
      times["rsync over SSH"]!.push(await timed(() => withRsync(lab, from, copy, folder)));
      await must(["rm", "-rf", copy]);
      await must(["sync"]);
      times["fleet"]!.push(
        await timed(async () => {
          console.log((await lab.fleet("h1", "volume", "move", name, "h2")).trim());
        }),
      );
      await lab.fleet("h1", "volume", "rm", name);
    }
    const peer = median(times["rsync over SSH"]!);
    printTable([
      ["", "1 GB to another host", "times rsync"],
      ...Object.entries(times).map(([way, all]) => [
        way,
        `${(median(all) / 1000).toFixed(1)} s`,
        (median(all) / peer).toFixed(2),
      ]),
    ]);
  } finally {
    await must(["sh", "-c", `kill "$(cat ${folder}/pid)" 2>/dev/null; true`]);
    await lab.down();
    await must(["rm", "-rf", folder]);
  }
}

async function withRsync(lab: FleetLab, from: string, to: string, folder: string): Promise<void> {
  const ssh = `ssh -p ${PORT} -i ${folder}/key -o StrictHostKeyChecking=no ` +
    "-o UserKnownHostsFile=/dev/null -o LogLevel=ERROR";
  const target = `root@${lab.host("h2").address}:${to}`;
  const { code, stderr } = await lab.host("h1").exec(
    ["rsync", "-aHAXS", "--numeric-ids", "-e", ssh, `${from}/`, target],
    { timeoutMs: 120_000 },
  );
  if (code !== 0) throw new Error(stderr);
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
