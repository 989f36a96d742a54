/** Fills a cluster of a release through that release's own command line, and reads it back. */
import assert from "node:assert/strict";
import { BINARY, type FleetLab } from "./fleet_lab.ts";
import {
  CLOCK_STANDBY,
  MAIL_STOPPED,
  PAD_STOPPED,
  STACK_USES,
  WIKI_BACKUP,
  WIKI_IN_CONFIGS,
  WIKI_UPDATE,
} from "./old_stack.ts";
import type { Release } from "./released.ts";
import { stateFiles } from "@/src/adapters/host/data_directory.ts";
import { DataKeys } from "@/src/adapters/host/data_keys.ts";
import { RaftLogStore } from "@/src/adapters/sqlite/raft_log_store.ts";
import { silentLogger } from "@/src/base/log.ts";
import { isAnonymous } from "@/src/model/data/volume.ts";
import { EDIT_LABEL } from "@/src/model/project_files/stored_edits.ts";
import { until } from "../../support/until.ts";
import { capture, type Output } from "@/src/adapters/lab_hosts/process.ts";

// On Engine 28, other nodes of 3cc8c55 reach a container only on its first network.
const FIRST = `
fleet network create -d overlay back
echo hush | fleet secret create word -
echo hello | fleet config create page -
fleet token create --role worker --ttl 1h
fleet policy set --moves-per-minute 7
fleet node update --label-add disk=ssd h3
create="fleet service create -q -d --no-resolve-image --stop-grace-period 1s"
$create --name web --mode global -p 8080:80 --secret word \\
  --config source=page,target=/www/index.html busybox httpd -f -h /www
$create --detach=false --name db --network back --constraint node.hostname==h1 --mount source=rows,target=/rows \\
  busybox sh -c 'echo row >>/rows/all; exec sleep 9999'
echo 'a long passphrase' >pass`;

const IMAGE = `
fleet image push busybox:latest`;

const SECOND = `
echo password | fleet registry login -u ann --password-stdin 127.0.0.1:2378
fleet user add ann
fleet policy set --volumes stay --image-cleanup 99%
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=shop.test \\
  -addext subjectAltName=DNS:shop.test -keyout key.pem -out cert.pem
fleet domain certificate --cert cert.pem --key key.pem shop.test
$create --name yearly --mode replicated-job --schedule '0 3 29 2 *' busybox true
eval "$2"
fleet volume update --copies 2 --every 1h rows
fleet volume repository --password-file pass "$PWD/restic"
fleet volume backup rows`;

const THIRD = `
fleet notify add ping http://$(fleet node inspect --format {{.Status.Addr}} h3):8080/`;

const WITH_STANDBY = [
  FIRST,
  IMAGE,
  WIKI_UPDATE,
  SECOND,
  PAD_STOPPED,
  MAIL_STOPPED,
  CLOCK_STANDBY,
  WIKI_BACKUP,
  THIRD,
];

const SCRIPTS: Record<Release, readonly string[]> = {
  "3cc8c55": [FIRST],
  ee5c4e6: [FIRST, IMAGE, SECOND],
  a61151d: [FIRST, IMAGE, SECOND, WIKI_IN_CONFIGS, THIRD],
  b97e407: [FIRST, IMAGE, WIKI_UPDATE, SECOND, WIKI_BACKUP, THIRD],
  "89a5b0b": [FIRST, IMAGE, WIKI_UPDATE, SECOND, PAD_STOPPED, WIKI_BACKUP, THIRD],
  bd9fb79: [FIRST, IMAGE, WIKI_UPDATE, SECOND, PAD_STOPPED, MAIL_STOPPED, WIKI_BACKUP, THIRD],
  "6e96b7d": WITH_STANDBY,
  cb08cea: WITH_STANDBY,
};

/** Further content for a cluster: a script that adds it, and the words of a verb that lists it. */
export interface Extra {
  readonly script: string;
  readonly listing: string;
}

/** `folder` has the release as `h1/fleet`, and gets the backup `old.backup` with its `pass`. */
export async function fill(
  lab: FleetLab,
  release: Release,
  { folder, extras }: { folder: string; extras: readonly Extra[] },
): Promise<void> {
  const more = extras.map(({ script }) => script).join("\n");
  const script = `cd "$1"; PATH=$1/h1:$PATH ${SCRIPTS[release].join("")}
fleet backup --passphrase-file pass old.backup`;
  const { code, stdout, stderr } = await lab.host("h1")
    .exec(["sh", "-exc", script, "sh", folder, more], { timeoutMs: 300_000 });
  assert.equal(code, 0, stdout + stderr);
}

/** Everything that an upgrade must leave as it is. `binary` has the version of h1's agent. */
export async function contents(
  lab: FleetLab,
  release: Release,
  extras: readonly Extra[],
  binary: string = BINARY,
): Promise<Record<string, unknown>> {
  const ask = (args: readonly string[]): Promise<Output> =>
    capture([binary, ...args], { env: lab.host("h1").env(), timeoutMs: 300_000 });
  const found: Record<string, unknown> = {};
  for (const path of ["/nodes", "/services", "/secrets"]) {
    const rows = await lab.get<{ ID: string; Spec: { Labels?: Record<string, string> } }[]>(
      "h1",
      path,
    );
    // The upgraded leader adds a secret for a project's edited file.
    const own = rows.filter(({ Spec }) => !Spec.Labels?.[EDIT_LABEL]);
    for (const { ID, Spec } of own) found[`${path}/${ID}`] = Spec;
  }
  const lines = [
    "config inspect --format {{.Spec.Data}} page",
    "network inspect --format {{.Id}} back",
    "join-token -q worker",
    "token ls -q",
    "exec db.1 -- cat /rows/all",
    ...(!SCRIPTS[release].includes(SECOND) ? [] : [
      "image ls -q",
      "registry ls -q",
      "user ls -q",
      "schedule ls -q",
      ...extras.map(({ listing }) => listing),
      "volume snapshots -q rows",
    ]),
    ...(SCRIPTS[release].includes(THIRD) ? ["notify ls -q", "stack history wiki 1"] : []),
  ];
  await Promise.all(lines.map(async (line) => {
    const { code, stdout, stderr } = await ask(line.split(" "));
    assert.ok(code === 0 && stdout.trim(), `${line}: ${stderr}`);
    found[line] = stdout;
  }));
  if (SCRIPTS[release].includes(SECOND)) {
    found["volumes"] = volumeNames(await ask(["volume", "ls", "--format", "{{.Name}} {{.Note}}"]));
  }
  found["policy"] =
    (await lab.get<{ MovesPerMinute: number }>("h1", "/fleet/policy")).MovesPerMinute;
  for (const { host, id } of [...await lab.containers("web"), ...await lab.containers("db")]) {
    found[`${host}/${id}`] =
      (await lab.host(host).docker(["inspect", "-f", "{{.State.StartedAt}}", id])).stdout;
  }
  return found;
}

/**
 * Leaves out the previous standby copies, because each new copy makes another one, and the anonymous
 * volumes, which an upgraded leader adds.
 */
function volumeNames({ stdout }: Output): string[] {
  const lines = stdout.trim().split("\n").filter((line) => !line.includes("the previous copy"));
  assert.match(lines.join("\n"), /^rows\b/m);
  // Older releases list data that was left behind without a time.
  const names = lines.map((line) => line.split(line.includes("left behind") ? /[@ ]/ : " ")[0]!);
  return names.filter((name) => !isAnonymous(name)).sort();
}

/** Uses what the release has stored about its stacks. This changes {@link contents}. */
export async function useStacks(
  t: Deno.TestContext,
  lab: FleetLab,
  release: Release,
): Promise<void> {
  const upgrade = { release, endedAtMs: Date.now() };
  for (const { script, name, run } of STACK_USES) {
    if (SCRIPTS[release].includes(script)) await t.step(name, () => run(lab, upgrade));
  }
}

export const fetchPage = (lab: FleetLab, address: string): Promise<Output> =>
  lab.host("h3").exec(["curl", "-sSm5", "--noproxy", "*", `${address}:8080`]);

/** The containers of a service, each with its host and the time of its last start. */
export async function starts(lab: FleetLab, service: string): Promise<string[]> {
  return await Promise.all((await lab.containers(service)).map(async ({ host, id }) => {
    const { stdout } = await lab.host(host).docker(["inspect", "-f", "{{.State.StartedAt}}", id]);
    return `${host} ${id} ${stdout}`;
  }));
}

/** Counts on across calls, so that each config has a new name. */
let round = 0;

/** Fetches pages from every node and writes configs, until the returned function is called. */
export function beginRequests(
  lab: FleetLab,
): () => Promise<{ written: string[]; failed: string[] }> {
  const written: string[] = [], failed: string[] = [];
  let busy: Promise<void> | undefined;
  const once = async (): Promise<void> => {
    const { address } = lab.lab.hosts[++round % lab.lab.hosts.length]!;
    const page = await fetchPage(lab, address);
    if (page.stdout !== "hello\n") {
      failed.push(`${new Date().toISOString()} ${address}: ${page.stderr}`);
    }
    const Name = `write-${round}`;
    // Two managers have no majority while one of them restarts.
    await lab.post(`h${1 + round % 2}`, "/configs/create", { Name, Data: btoa(Name) })
      .then(() => written.push(Name), () => {});
  };
  const timer = setInterval(() => busy ??= once().finally(() => busy = undefined), 200);
  return async () => {
    clearInterval(timer);
    await busy;
    return { written, failed };
  };
}

/** Opens the log of a stopped manager. */
export function openLog(dataDir: string): RaftLogStore {
  const path = `${dataDir}/raft.db`;
  const files = stateFiles(dataDir, {});
  const keys = new DataKeys({ files, paths: [path], exists: () => true, logger: silentLogger });
  return RaftLogStore.open(path, keys.keys());
}

/** The ids of a node's agent and restart scripts. */
async function agentProcesses(dataDir: string): Promise<number[]> {
  const found: number[] = [];
  for await (const { name } of Deno.readDir("/proc")) {
    const line = await Deno.readTextFile(`/proc/${name}/cmdline`).catch(() => "");
    if (line.includes(`\0agent\0--data-dir\0${dataDir}\0`)) {
      found.push(Number(name));
    }
  }
  return found;
}

/** Stops an agent that an upgrade has started, and whose process the lab does not know. */
export async function stopUpgraded(dataDir: string): Promise<void> {
  for (const pid of await agentProcesses(dataDir)) Deno.kill(pid, "SIGTERM");
  await until("the agent has ended", async () => (await agentProcesses(dataDir)).length === 0);
}
