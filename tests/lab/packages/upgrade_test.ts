/**
 * Tests `fleet upgrade --all`, typed in the last release, on a filled cluster with a standby. It
 * serves and takes writes meanwhile. The first build does not start and is rolled back. The upgrade
 * to this version is interrupted by a kill and by a power cut.
 */
import assert from "node:assert/strict";
import { layOutRelease } from "@/scripts/release.ts";
import { releaseKeys } from "../../support/release_keys.ts";
import { until } from "../../support/until.ts";
import { VERSION } from "../../support/versions.ts";
import { oldRepo } from "../repos/old_repo.ts";
import { BINARY, type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import {
  beginRequests,
  contents,
  type Extra,
  fetchPage,
  fill,
  openLog,
  starts,
  stopUpgraded,
  useStacks,
} from "../support/old_cluster.ts";
import { LAST_RELEASE, releasedBinary } from "../support/released.ts";
import { exists } from "@/src/adapters/host/maybe_file.ts";
import { capture } from "@/src/adapters/lab_hosts/process.ts";

const OLD = LAST_RELEASE.version;
const BROKEN = OLD.replace(/\d+$/, "99");
const FAR = "9.0.0";
const UPGRADE_MS = 300_000;
/** An app from Git whose anonymous volume the last release leaves without a name. */
const NOTES = `x-fleet-rules: swarm
services:
  app:
    image: busybox:latest
    command: sh -c 'echo start >>/notes/all; exec sleep 9999'
    init: true
    volumes: [/notes]
    deploy: { placement: { constraints: [node.hostname == h3] } }
  dump:
    image: busybox:latest
    command: sleep 9999
    init: true
    volumes_from: [app]
`;

Deno.test("an upgrade continues after a kill and a power cut, and rolls back a build that does not start", async (t) => {
  await using cleanup = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "fleet-upgrade-" });
  cleanup.defer(() => Deno.remove(folder, { recursive: true }));
  await writeReleases(folder);
  await withFleetLab("upgrade", 3, (lab) => walk(t, lab, folder));
});

async function writeReleases(folder: string): Promise<void> {
  const { key, publicKey } = releaseKeys();
  await Deno.writeTextFile(`${folder}/release.pem`, publicKey);
  await Deno.writeTextFile(
    `${folder}/broken`,
    `#!/bin/sh\n[ "$1" = --version ] && echo "fleet version ${BROKEN}, broken" && exit\necho "a start of the broken build" >&2\nexit 1\n`,
    { mode: 0o755 },
  );
  // The last one becomes the stable release.
  for (const version of [BROKEN, FAR, VERSION]) {
    const executables = { [Deno.build.arch]: version === VERSION ? BINARY : `${folder}/broken` };
    await layOutRelease({ output: `${folder}/releases`, version, executables, key });
  }
}

async function walk(t: Deno.TestContext, lab: FleetLab, folder: string): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const releases = `${folder}/releases`;
  const old = await releasedBinary(LAST_RELEASE.commit);
  const start = (host: string) =>
    lab.host(host).startAgent([`${folder}/${host}/fleet`], undefined, {
      FLEET_RELEASE_KEY_FILE: `${folder}/release.pem`,
    });
  // Give every host its own executable, as an installation does.
  await Promise.all(lab.lab.hosts.map(async ({ name }) => {
    await Deno.mkdir(`${folder}/${name}`);
    await Deno.copyFile(old, `${folder}/${name}/fleet`);
    await lab.host(name).stop("agent");
    await start(name);
  }));
  await lab.form({ managers: 2 });
  // The old release then stores snapshots as well as log entries.
  await lab.fleet("h1", "update", "--snapshot-interval", "30");
  const extras: Extra[] = [];
  extras.push(await oldRepo(lab, cleanup, { "notes/compose.yaml": NOTES }));
  await fill(lab, LAST_RELEASE.commit, { folder, extras });
  await lab.converged("web", 3);
  await lab.converged("notes_app", 1);
  await lab.converged("notes_dump", 1);
  const notes = await lab.get<{ ID: string }>("h1", "/services/notes_app");
  const dump = await lab.get<{ ID: string }>("h1", "/services/notes_dump");
  const startsOfNotes =
    async () => [await starts(lab, "notes_app"), await starts(lab, "notes_dump")];
  const notesBefore = await startsOfNotes();
  const read = async (binary: string) => ({
    ...await contents(lab, LAST_RELEASE.commit, extras, binary),
    // Their specs get the name of the volume.
    [`/services/${notes.ID}`]: undefined,
    [`/services/${dump.ID}`]: undefined,
    withStandby: await starts(lab, "clock_app"),
  });
  const before = await read(old);

  /** Splits a command from the guide into arguments, and points it at this test's releases. */
  const words = (line: string) => [...line.split(" ").slice(1), "--from", releases];
  const all = words("fleet upgrade --all");
  /** Runs the last release's command line. */
  const typed = (host: string, ...args: string[]) =>
    capture([old, ...args], { env: lab.host(host).env(), timeoutMs: UPGRADE_MS });
  const beginUpgrade = () =>
    new Deno.Command(old, {
      args: [...all, "--yes"],
      env: lab.host("h1").env(),
      stdin: "null",
      stdout: "piped",
      stderr: "null",
    }).spawn();
  const plan = async () => (await typed("h1", ...words("fleet upgrade --all --dry-run"))).stdout;
  const nodes = (host: string) => lab.get<{ Status: { State: string } }[]>(host, "/nodes");

  await t.step("the plan: workers first, the leader last; nothing is changed", async () => {
    const said = await plan();
    const order = `^h3 +worker +${OLD} -> ${VERSION}\nh[12] +manager .*\nh[12] +leader .*\n`;
    assert.match(said, new RegExp(order));
    assert.match(said, /Nothing was changed\.\n$/);
  });

  await t.step("an untrusted release is refused and changes nothing", async () => {
    const far = await typed("h1", ...all, "--yes", "--version", FAR);
    assert.match(far.stderr, /more than one minor version apart/);
    assert.match(
      (await typed("h1", ...all, "--yes", "--version", "7.7.7", "--force")).stderr,
      /has no version 7\.7\.7/,
    );
    const sums = `${releases}/v${VERSION}/RELEASE`;
    const text = await Deno.readTextFile(sums);
    await Deno.writeTextFile(sums, text.replace(/\n./, (c) => c === "\n0" ? "\n1" : "\n0"));
    const unsigned = await typed("h1", ...all, "--yes", "--version", VERSION);
    assert.match(unsigned.stderr, /not the release key's signature/);
    await Deno.writeTextFile(sums, text);
    assert.match(await plan(), new RegExp(`h3 +worker +${OLD} ->`));
  });

  const written: string[] = [];
  let endRequests = beginRequests(lab);
  cleanup.defer(async () => void await endRequests());
  /** Returns the pages that have failed since the last call. */
  const failedPages = async (): Promise<string[]> => {
    const result = await endRequests();
    endRequests = beginRequests(lab);
    written.push(...result.written);
    return result.failed;
  };

  await t.step("a build that does not start is rolled back, and ends the upgrade", async () => {
    const { code, stderr } = await typed("h1", ...all, "--yes", "--version", BROKEN);
    assert.equal(code, 3, stderr);
    assert.match(stderr, new RegExp(`h3: the upgrade to fleet ${BROKEN} failed, and ${OLD} runs`));
    assert.match(stderr, /Not upgraded: h[12], h[12]/);
    const log = await Deno.readTextFile(`${lab.host("h3").layout.dataDir}/agent.log`);
    assert.equal(log.match(/a start of the broken build/g)?.length, 3);
  });

  await t.step("the command and the manager that it uses are killed half-way", async () => {
    const child = beginUpgrade();
    const first = `\nh3: ${OLD} -> ${VERSION}\n`;
    let said = "";
    for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
      said += text;
      if (!said.includes(first)) continue;
      child.kill("SIGKILL");
      lab.host("h1").signal("agent", "SIGKILL");
      break;
    }
    await child.status;
    assert.ok(said.endsWith(first), said);
    // Restart the agent after it exits, as a service manager would.
    await until("h1's agent is gone", () => lab.host("h1").pid("agent") === undefined);
    await start("h1");
    // Begin the next step as soon as a leader is elected. The new leader has received no
    // heartbeats yet, so all nodes are still in the state `unknown`.
    await until("a manager leads", async () => (await nodes("h2")).length > 0);
  });

  await t.step("a manager loses its power when its executable has been replaced", async () => {
    const child = beginUpgrade();
    const isReplaced = () => exists(`${folder}/h2/fleet.previous`);
    await until("h2 is replaced", isReplaced, UPGRADE_MS, 50).finally(() =>
      child[Symbol.asyncDispose]()
    );
    const cutAt = new Date().toISOString();
    await lab.host("h2").crash();
    await lab.host("h2").boot();
    await lab.host("h2").startEngine();
    await start("h2");
    await untilServed(lab);
    // Since the cut, some requests have gone to the container on h2. Each line begins with its time.
    assert.deepEqual((await failedPages()).filter((line) => line < cutAt), []);
  });

  await t.step("another command finishes the upgrade", async () => {
    // The killed command may already have started to upgrade the next node. A new command is then
    // refused, and its message advises to run it again.
    let said = "";
    await until("the upgrade is complete", async () => {
      const { code, stdout } = await typed("h2", ...all, "--yes");
      said = stdout;
      return code === 0;
    }, UPGRADE_MS);
    assert.match(said, new RegExp(`^h3 +worker +${VERSION}, up to date\n`));
    assert.match(said, /\n(All done|Every node is up to date)\.\n$/);
    await until("all ready", async () => {
      return (await nodes("h1")).map(({ Status }) => Status.State).join() === "ready,ready,ready";
    });
    assert.match(await lab.fleet("h1", ...all), /\nEvery node is up to date\.\n$/);
    const trials = await Array.fromAsync(Deno.readDir(`${folder}/h1`));
    assert.deepEqual(trials.map(({ name }) => name).sort(), ["fleet", "fleet.previous"]);
  });

  await t.step("nothing is lost, and only the power cut has restarted a container", async () => {
    assert.deepEqual(await failedPages(), []);
    await endRequests();
    assert.ok(written.length > 10);
    const stored = (await lab.fleet("h2", "config", "ls", "--format", "{{.Name}}")).split("\n");
    assert.deepEqual(written.filter((name) => !stored.includes(name)), []);
    assert.deepEqual(withoutH2(await read(BINARY)), withoutH2(before));
  });

  await t.step("the last release's command line works, or gets one sentence", async () => {
    for (const line of ["status", "service ls", "history", "volume inspect rows"]) {
      const { code, stdout, stderr } = await typed("h1", ...line.split(" "));
      assert.equal(code, 0, stderr);
      assert.doesNotMatch(stdout, /undefined/);
    }
    for (const line of ["volume ls", "volume prune --yes", "volume backup rows"]) {
      const { code, stderr } = await typed("h1", ...line.split(" "));
      assert.match(stderr, /^[^\n]*use a command line of the agent's version[^\n]*\n$/);
      assert.equal(code, 1);
    }
  });

  await useStacks(t, lab, LAST_RELEASE.commit);

  await t.step("an anonymous volume is recorded without a restart, and then lasts", async () => {
    const isRecorded = async () =>
      /[0-9a-f]{64} +h3 .*notes_app/.test(await lab.fleet("h1", "volume", "ls"));
    await until("the volume is the app's data", isRecorded, 90_000, 1_000);
    assert.deepEqual(await startsOfNotes(), notesBefore);
    assert.match(await lab.fleet("h1", "service", "inspect", "notes_dump"), /"Target": "\/notes"/);
    assert.doesNotMatch(await lab.fleet("h1", "repo", "ls"), /by hand/);
    await lab.fleet("h1", "service", "update", "--force", "notes_app");
    const lines = await lab.fleet("h1", "exec", "notes_app.1", "--", "cat", "/notes/all");
    assert.equal(lines, "start\nstart\n");
  });

  await t.step("a manager names unknown data, and keeps it", async () => {
    for (const host of ["h3", "h2", "h1"]) await stopUpgraded(lab.host(host).layout.dataDir);
    let log = openLog(lab.host("h1").layout.dataDir);
    const { hardState } = log.initialState();
    const index = log.lastIndex() + 1;
    const data = new TextEncoder().encode('\x01[{"op":"remove","table":"alarm","id":"a"}]');
    log.append({
      entries: [{ index, term: hardState.term, type: "normal", data }],
      hardState: { ...hardState, commit: index },
      snapshot: undefined,
    });
    log.close();
    await start("h1");
    await until("the manager says why it is out of service", async () => {
      const { stderr } = await lab.try("h1", "node", "ls");
      return /table "alarm" .*run the version that wrote it/.test(stderr);
    });
    assert.equal((await lab.try("h1", "init", "--force-new-cluster", "--yes")).code, 1);
    await lab.host("h1").stop("agent");
    log = openLog(lab.host("h1").layout.dataDir);
    const kept = log.entries(index, log.lastIndex() + 1, Infinity);
    log.close();
    assert.deepEqual(kept.map((entry) => [...entry.data]), [[...data]]);
  });
}

const withoutH2 = (found: object): unknown =>
  Object.fromEntries(Object.entries(found).filter(([key]) => !key.startsWith("h2/")));

/** Waits until `web` runs on every node, and every node's port reaches all of its containers. */
async function untilServed(lab: FleetLab): Promise<void> {
  await lab.converged("web", 3);
  const addresses = lab.lab.hosts.flatMap(({ address }) => Array<string>(6).fill(address));
  await until("every page arrives", async () => {
    for (const address of addresses) {
      if ((await fetchPage(lab, address)).stdout !== "hello\n") return false;
    }
    return true;
  }, 120_000);
}
