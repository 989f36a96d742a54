/**
 * Measures backups and restores on one real host, in turns with plain restic on the same files.
 * `bench backups 8000` takes fewer files, and `bench backups 8000 deep` another kind of tree.
 */
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { cpuSeconds, memoryMib, printTable, timed } from "./figures.ts";
import { deployFilled, type Shape, shapeNamed } from "./filled_app.ts";

const FILES = Number(Deno.args[1] ?? 80_000);
const PASSWORD = "a-long-password";
const TINY_FILES = 4;
/** The four files of the tiny app have 11 MiB together. */
const TINY_FILE_BYTES = 11 * 1024 * 1024 / TINY_FILES;

interface Bench {
  readonly lab: FleetLab;
  readonly folder: string;
  /** Runs `fleet LINE`, and adds a row. `peer` has the arguments of restic for the same job. */
  measure(job: string, line: string, peer: readonly string[]): Promise<void>;
}

export async function run(): Promise<void> {
  const shape = shapeNamed(Deno.args[2]);
  const rows = [["job", "fleet", "restic", "ratio", "CPU: fleet", "restic", "agent's peak memory"]];
  const lab = await FleetLab.up("backups", 1);
  const folder = await Deno.makeTempDir({ dir: "/var/tmp", prefix: "bench-backups-" });
  try {
    await Deno.writeTextFile(`${folder}/password`, PASSWORD);
    await lab.form();
    const password = ["--password-file", `${folder}/password`];
    await lab.fleet("h1", "volume", "repository", ...password, `${folder}/repository`);
    await restic(folder, ["init"]);
    const bench = { lab, folder, measure: measurer(lab, folder, rows) };
    await tinyApp(bench);
    await manyFiles(bench, shape);
  } finally {
    await lab.down();
    await Deno.remove(folder, { recursive: true });
  }
  printTable(rows);
}

async function tinyApp(bench: Bench): Promise<void> {
  const { lab, folder, measure } = bench;
  const shape: Shape = (n) => ({ path: `file${n}`, bytes: TINY_FILE_BYTES });
  const data = await deployFilled(bench, "tiny", TINY_FILES, shape);
  await lab.fleet("h1", "stack", "backup", "tiny");
  await restic(folder, ["backup", data]);
  await measure("tiny app: backup", "stack backup tiny", ["backup", data]);
  await measure("tiny app: list", "stack backups tiny", ["snapshots"]);
  await measure("tiny app: restore", "stack restore --yes tiny", restoreTo(`${folder}/tiny`));
  const names = Array.from({ length: TINY_FILES }, (_, n) => shape(n).path);
  for (const name of names) await Deno.remove(`${data}/${name}`);
  const paths = names.map((name) => `--path /data/${name}`).join(" ");
  const peer = [...restoreTo(`${folder}/paths`), ...names.map((name) => `--include=${name}`)];
  await measure("tiny app: four --path", `stack restore --yes tiny ${paths}`, peer);
  await must(["diff", "-r", data, `${folder}/paths${data}`]);
}

async function manyFiles(bench: Bench, shape: Shape): Promise<void> {
  const { folder, measure } = bench;
  const data = await deployFilled(bench, "many", FILES, shape);
  await measure(`${FILES} files: first backup`, "stack backup many", ["backup", data]);
  await measure("next backup, none changed", "stack backup many", ["backup", data]);
  await measure("restore, none changed", "stack restore --yes many", restoreTo(`${folder}/first`));
  // ext4 is slow to reuse the inodes of files that were just deleted, so these are only moved.
  await Deno.mkdir(`${data}/../emptied`);
  for (const { name } of [...Deno.readDirSync(data)]) {
    await Deno.rename(`${data}/${name}`, `${data}/../emptied/${name}`);
  }
  await measure("restore, volume empty", "stack restore --yes many", restoreTo(`${folder}/second`));
  await must(["diff", "-r", data, `${folder}/second${data}`]);
}

const restoreTo = (target: string): string[] => ["restore", "latest", "--target", target];

/** Runs restic on the peer's own repository. */
function restic(folder: string, args: readonly string[]): Promise<string> {
  const env = { RESTIC_REPOSITORY: `${folder}/peer`, RESTIC_PASSWORD: PASSWORD };
  return must(["restic", "--quiet", "--cache-dir", `${folder}/cache`, ...args], {
    env,
    timeoutMs: 600_000,
  });
}

function measurer(lab: FleetLab, folder: string, rows: string[][]): Bench["measure"] {
  const agent = lab.host("h1").pid("agent")!;
  const cpuOfAll = () =>
    cpuSeconds(agent, { withChildren: true }) + cpuSeconds(Deno.pid, { withChildren: true });
  const take = async (work: () => Promise<unknown>) => {
    // Neither side may pay for the other's writes.
    await must(["sync", "-f", folder]);
    const cpuBefore = cpuOfAll();
    const seconds = await timed(work) / 1_000;
    return { seconds, cpu: cpuOfAll() - cpuBefore };
  };
  const text = (seconds: number): string => `${seconds.toFixed(1)} s`;
  return async (job, line, peerArgs) => {
    // This resets the peak of the memory.
    await Deno.writeTextFile(`/proc/${agent}/clear_refs`, "5");
    const own = await take(() => lab.fleet("h1", ...line.split(" ")));
    const memory = `${Math.round(memoryMib(agent, "VmHWM"))} MiB`;
    const peer = await take(() => restic(folder, peerArgs));
    const ratio = (own.seconds / peer.seconds).toFixed(1);
    const row = [
      job,
      text(own.seconds),
      text(peer.seconds),
      ratio,
      text(own.cpu),
      text(peer.cpu),
      memory,
    ];
    rows.push(row);
    console.log(row.join("  "));
  };
}
