/**
 * Measures the commands on a repository with two years of ten apps' nightly backups. All apps have
 * the same small data, so the times are those of the number of backups.
 */
import assert from "node:assert/strict";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { Restic } from "@/src/features/backups/repository/adapters/restic.ts";
import { BINARY, FleetLab } from "../lab/support/fleet_lab.ts";
import { addBackups } from "../support/many_backups.ts";
import { quickRepository } from "../support/quick_repository.ts";
import { until } from "../support/until.ts";
import { cpuSeconds, memoryMib, printTable } from "./figures.ts";

const NIGHTS = Number(Deno.env.get("NIGHTS") ?? 730);
const OTHERS = Array.from({ length: 9 }, (_, n) => `app${n}`);
const BACKUPS = NIGHTS * (OTHERS.length + 1);
const PASSWORD = "a-long-password";
/** Only the app's photo makes a pack of this size. */
const PHOTO_BYTES = 100_000;
const COMMAND_MS = 30 * 60_000;

const COMPOSE = `services:
  app:
    image: busybox:latest
    init: true
    command: [sleep, "99999"]
    volumes: ["config:/config", "uploads:/uploads", "db:/db"]
volumes: {config: {}, uploads: {}, db: {}}
`;

interface Bench {
  readonly lab: FleetLab;
  /** Has the repository and the file with its password. */
  readonly folder: string;
  /** The packs of data that every backup needs. */
  readonly photos: readonly string[];
  /** Runs `fleet LINE`, adds a row to the table, and returns the output. */
  measure(host: string, line: string, expected?: Expected): Promise<string>;
}

interface Expected {
  readonly code?: number;
  /** Explains the row. */
  readonly note?: string;
}

const PARTS = {
  daily: { hosts: 1, work: daily },
  damage: { hosts: 1, work: damage },
  recovery: { hosts: 2, work: recovery },
};

/** `bench years damage` runs only that part. */
export async function run(): Promise<void> {
  const rows = [[`${BACKUPS} backups`, "time", "CPU of agent and restic", "agent's peak memory"]];
  for (const [name, { hosts, work }] of Object.entries(PARTS)) {
    if (name !== (Deno.args[1] ?? name)) continue;
    const lab = await FleetLab.up(`years${name}`, hosts);
    const folder = await Deno.makeTempDir({ dir: "/var/tmp", prefix: `bench-years-${name}-` });
    try {
      const photos = await fillRepository(lab, folder);
      await work({ lab, folder, photos, measure: measurer(lab, folder, rows) });
    } finally {
      await lab.down();
      await Deno.remove(folder, { recursive: true });
    }
  }
  printTable(rows);
}

async function daily({ lab, measure }: Bench): Promise<void> {
  const first = await measure("h1", "stack backups", { note: "empty cache" });
  assert.equal(countOf(first), BACKUPS + 1);
  assert.equal(countOf(await measure("h1", "stack backups shop")), NIGHTS + 1);
  assert.equal(countOf(await measure("h1", "volume snapshots")), 3 * (BACKUPS + 1));
  await inApp(lab, "h1", "echo newer >/db/a");
  await measure("h1", "stack restore --yes shop");
  assert.equal(await inApp(lab, "h1", "cat /db/a"), "rows");
  await measure("h1", "volume check --all");
  await lab.fleet("h1", "stack", "backup", "--keep-daily", "7", "shop");
  await measure("h1", "stack backup shop", { note: "removes the app's old backups" });
  assert.ok(countOf(await lab.fleet("h1", "stack", "backups", "shop")) < 20);
}

async function damage({ photos, measure }: Bench): Promise<void> {
  for (const path of photos) await Deno.remove(path);
  const verdict = await measure("h1", "volume check --all", { code: 1, note: "all are damaged" });
  assert.match(verdict, /damaged: backups .* of stack shop/);
  await measure("h1", "volume repair");
}

async function recovery({ lab, folder, measure }: Bench): Promise<void> {
  await lab.host("h1").crash();
  await measure("h2", `restore --yes --password-file ${folder}/password ${folder}/repository`);
  const readRows = () => inApp(lab, "h2", "cat /db/a").catch(() => "");
  await until("the app runs with its rows", async () => await readRows() === "rows");
  await measure("h2", "stack backup shop");
}

/** Makes one real backup, and the others from it. Returns the packs of the photo. */
async function fillRepository(lab: FleetLab, folder: string): Promise<string[]> {
  const url = `${folder}/repository`;
  await quickRepository(url, PASSWORD);
  await Deno.writeTextFile(`${folder}/password`, PASSWORD);
  await Deno.writeTextFile(`${folder}/compose.yaml`, COMPOSE);
  await lab.fleet("h1", "init", "--advertise-addr", lab.lab.publicAddress("h1"));
  await lab.fleet("h1", "volume", "repository", "--password-file", `${folder}/password`, url);
  await lab.fleet("h1", "stack", "deploy", "-c", `${folder}/compose.yaml`, "shop");
  await inApp(lab, "h1", `echo rows >/db/a; head -c ${PHOTO_BYTES} /dev/urandom >/uploads/photo`);
  await lab.fleet("h1", "stack", "backup", "shop");
  const photos = packsIn(url).filter((path) => Deno.statSync(path).size > PHOTO_BYTES);
  const restic = new Restic({ url, password: PASSWORD, env: {} }, `${folder}/cache`);
  await addBackups(restic, { url, stack: "shop", others: OTHERS, nights: NIGHTS });
  return photos;
}

function measurer(lab: FleetLab, folder: string, rows: string[][]): Bench["measure"] {
  return async (host, line, { code = 0, note } = {}) => {
    const pid = lab.host(host).pid("agent")!;
    // This resets the peak of the memory.
    await Deno.writeTextFile(`/proc/${pid}/clear_refs`, "5");
    const cpuBefore = cpuSeconds(pid, { withChildren: true });
    const beganMs = performance.now();
    const options = { env: lab.host(host).env(), timeoutMs: COMMAND_MS };
    const result = await capture([BINARY, ...line.split(" ")], options);
    const row = [
      `fleet ${line.replaceAll(folder, "")}${note ? ` (${note})` : ""}`,
      `${((performance.now() - beganMs) / 1000).toFixed(1)} s`,
      `${(cpuSeconds(pid, { withChildren: true }) - cpuBefore).toFixed(1)} s`,
      `${Math.round(memoryMib(pid, "VmHWM"))} MiB`,
    ];
    rows.push(row);
    console.log(row.join("  "));
    const output = result.stdout + result.stderr;
    assert.equal(result.code, code, output.slice(-2_000));
    return output;
  };
}

const countOf = (list: string): number => list.match(/^[0-9a-f]{8}\b/gm)?.length ?? 0;

const inApp = async (lab: FleetLab, host: string, script: string): Promise<string> =>
  (await lab.fleet(host, "exec", "shop_app", "--", "sh", "-c", script)).trim();

const packsIn = (url: string): string[] =>
  [...Deno.readDirSync(`${url}/data`)].flatMap(({ name: start }) =>
    [...Deno.readDirSync(`${url}/data/${start}`)].map(({ name }) => `${url}/data/${start}/${name}`)
  );
