/** Events that must start no failover, and must stop no app with a standby. */
import assert from "node:assert/strict";
import type { ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { until } from "../../support/until.ts";
import { copyToNewDisk, powerOn } from "../support/home_server/events.ts";
import { HOME } from "../support/home_server/folders.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { type HomeServer, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

/** No lease lasts longer than this waiting time. */
const FAILOVER_MS = 30_000;
/** Covers an election, new leases and a first copy, also on a busy machine. */
const SETTLED_MS = 180_000;
/** So much longer than all waits that a busy machine cannot be taken for a step. */
const CLOCK_STEP_MS = 30 * 60_000;
const CLOCK_FILE = `${HOME}/clock`;

const HOMES = { shop: "h1", notes: "h2", wiki: "h2" } as const;
type App = keyof typeof HOMES;
const APPS = Object.keys(HOMES) as App[];

const PROJECT = {
  "x-standby": { every: "10s", failover: `${FAILOVER_MS / 1000}s` },
  services: { db: idleService("rows:/data") },
  volumes: { rows: {} },
};

const containersOf = (server: HomeServer, app: App) => server.lab.containers(`${app}_db`);

const statusOf = (server: HomeServer) => server.lab.get<ClusterStatus>("h1", "/fleet/status");

const appIn = ({ Apps }: ClusterStatus, app: App) => Apps.find(({ Name }) => Name === app)!;

const untilSettled = (what: string, isDone: () => Promise<boolean>) =>
  until(what, isDone, SETTLED_MS, 1_000);

const untilPromised = (server: HomeServer, app: App, kind = "fails-over") =>
  untilSettled(`the outlook of ${app} is ${kind}`, async () => {
    const { State, IfMachineDies: [fate] } = appIn(await statusOf(server), app);
    return State === "running" && fate?.Kind === kind;
  });

const dockerRootOf = (host: HomeHost) => `${host.labHost.layout.folder}/docker`;

/** Runs a script in the app's volume at its home. `docker exec` would fail during a copy's freeze. */
function inVolume(server: HomeServer, app: App, script: string): Promise<string> {
  const home = server.host(HOMES[app]);
  return home.sh(script, { cwd: `${dockerRootOf(home)}/volumes/${app}_rows/_data` });
}

/** Repeats `check` until every lease that began before this call has run out. */
async function checkBeyondLease(check: () => Promise<void>): Promise<void> {
  const endMs = performance.now() + FAILOVER_MS;
  await untilSettled("the leases have run out", async () => {
    const isLast = performance.now() > endMs;
    await check();
    return isLast;
  });
}

/** Steps the agent's wall clock. Its monotonic clock, its uptime and its files' times stay right. */
async function setClock(host: HomeHost, aheadMs: number): Promise<void> {
  await host.sh(`echo +${aheadMs / 1000} >${CLOCK_FILE}.new; mv ${CLOCK_FILE}.new ${CLOCK_FILE}`);
}

async function giveOwnClock(host: HomeHost): Promise<void> {
  await setClock(host, 0);
  // libfaketime names its semaphores after process ids, which other hosts use too.
  await host.sh("mkdir -p /dev/shm; mount -t tmpfs shm /dev/shm");
  await host.labHost.stop("agent");
  await host.labHost.startAgent(undefined, undefined, {
    LD_PRELOAD: "/usr/$LIB/faketime/libfaketimeMT.so.1",
    FAKETIME_TIMESTAMP_FILE: CLOCK_FILE,
    FAKETIME_CACHE_DURATION: "1",
    DONT_FAKE_MONOTONIC: "1",
    NO_FAKE_STAT: "1",
  });
}

async function giveDockerDisk(host: HomeHost): Promise<void> {
  const { labHost } = host;
  await labHost.stop("agent");
  await labHost.stop("dockerd");
  await copyToNewDisk(host, dockerRootOf(host), { name: "docker", mib: 2048 });
  await labHost.startEngine();
  await labHost.startAgent();
}

async function stepLeadersClock(server: HomeServer, aheadMs: number): Promise<void> {
  const allContainers = () => Promise.all(APPS.map((app) => containersOf(server, app)));
  const containersBefore = await allContainers();
  const statusBefore = await statusOf(server);
  const checkUnchanged = async () => {
    assert.deepEqual(await allContainers(), containersBefore);
    const status = await statusOf(server);
    for (const app of APPS) {
      const [before] = appIn(statusBefore, app).IfMachineDies;
      const [fate] = appIn(status, app).IfMachineDies;
      const shown = JSON.stringify({ At: status.At, app, before, fate });
      assert(before?.Kind === "fails-over" && fate?.Kind === "fails-over", shown);
      assert.deepEqual([fate.To, fate.AfterMs], [before.To, before.AfterMs], shown);
      const copyAgeMs = Date.parse(status.At) - Date.parse(fate.Loss.CopyAt);
      assert(Math.abs(copyAgeMs) < SETTLED_MS && fate.Loss.UpToMs < SETTLED_MS, shown);
    }
  };

  await setClock(server.host("h1"), aheadMs);
  await untilSettled("the cluster's time follows the leader's clock", async () => {
    await checkUnchanged();
    const { At } = await statusOf(server);
    return Math.abs(Date.parse(At) - Date.now() - aheadMs) < CLOCK_STEP_MS / 2;
  });
  const row = `row-${aheadMs}-of`;
  for (const app of APPS) await inVolume(server, app, `echo ${row}-${app} >>rows`);
  await checkBeyondLease(checkUnchanged);
  for (const app of APPS) {
    const { Standby } = appIn(statusBefore, app);
    assert(Standby.State === "ready");
    const spare = server.host(Standby.Node);
    const copies = `${dockerRootOf(spare)}/fleet-volumes/copies/*/current`;
    await untilSettled(
      `the copy of ${app} has the new row`,
      async () => await spare.sh(`grep -r ${row}-${app} ${copies}`) !== "",
    );
  }
  await checkUnchanged();
}

Deno.test("apps with a standby stay where they are", (t) =>
  withHomeServer("standby-promises", { hosts: 3 }, async (server) => {
    const h1 = server.host("h1");
    const h2 = server.host("h2");
    await Promise.all([giveOwnClock(h1), giveDockerDisk(h2)]);
    await server.form({ managers: 3 });
    for (const app of APPS) {
      const home = server.host(HOMES[app]);
      await home.writeProject(`${HOME}/${app}`, PROJECT);
      await home.sh("fleet up -d", { cwd: `${HOME}/${app}` });
    }
    for (const app of APPS) await untilPromised(server, app);

    await t.step(
      "when the leader's clock steps forward",
      () => stepLeadersClock(server, CLOCK_STEP_MS),
    );
    await t.step("when the leader's clock steps back", () => stepLeadersClock(server, 0));

    await t.step("with --failover 0, when a machine boots without Docker's disk", async () => {
      await h1.sh("fleet stack standby --every 1h --failover 0 notes");
      await untilPromised(server, "notes", "needs-person");
      await untilPromised(server, "wiki");
      await inVolume(server, "notes", "echo last >last; sync last");
      await h2.labHost.crash();
      await powerOn(h2, ["engine", "agent"]);
      await untilSettled("the leader knows that the data is missing", async () => {
        const { Places } = await server.lab.get<Volume>("h1", "/fleet/volumes/notes_rows");
        return Places.some(({ GoneAt }) => GoneAt);
      });
      // wiki has lost its data in the same way, so the leader has judged both apps by then.
      await untilSettled("wiki fails over", async () => {
        const [container] = await containersOf(server, "wiki");
        return container !== undefined && container.host !== "h2";
      });
      assert.deepEqual(await containersOf(server, "notes"), []);
      const said = await h1.sh("fleet doctor || true");
      assert.match(said.replaceAll(/\s+/g, " "), /waits for volume notes_rows .* is not mounted/);

      await h2.labHost.crash();
      await powerOn(h2);
      await untilSettled(
        "notes runs at home",
        async () => (await containersOf(server, "notes"))[0]?.host === "h2",
      );
      assert.equal(await inVolume(server, "notes", "cat last"), "last\n");
    });

    await t.step("when the other machines shut down", async () => {
      await untilPromised(server, "shop");
      const before = await containersOf(server, "shop");
      for (const name of ["h2", "h3"]) await server.host(name).labHost.shutDown();
      await checkBeyondLease(async () =>
        assert.deepEqual(await containersOf(server, "shop"), before)
      );
      const status = await statusOf(server);
      assert.deepEqual([status.HasLeader, appIn(status, "shop").State], [false, "running"]);
    });
  }));
