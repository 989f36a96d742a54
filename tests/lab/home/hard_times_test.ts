/** The same apps and neighbours under fleet and under Compose meet the same events. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { App, type AppName } from "../support/home_server/apps.ts";
import {
  type End,
  fillDisk,
  freezeEngine,
  powerOn,
  reboot,
  restoreFromTar,
  slowFsyncs,
} from "../support/home_server/events.ts";
import { DATA, HOME, PROJECTS } from "../support/home_server/folders.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";
import { limitMemory, limitProcessor } from "../support/home_server/limits.ts";
import { type Neighbour, NEIGHBOURS, runCronJobs } from "../support/home_server/neighbours.ts";

/** Pi-hole would need the port of the neighbour "name server". */
const APPS: readonly AppName[] = [
  "Gitea",
  "Paperless",
  "Plex",
  "Nextcloud",
  "gluetun",
  "dump sidecar",
  "own app",
];
const AROUND: readonly Neighbour[] = [
  "name server",
  "web server",
  "backup container",
  "cron compose up",
  "cron prune",
];
/** Longer than a manager waits for a silent node. */
const EVENT_MS = 35_000;

interface Box {
  readonly host: HomeHost;
  /** What the person types for `docker compose`. */
  readonly compose: string;
  readonly apps: App[];
}

async function containers({ host }: Box): Promise<string[]> {
  const lines = await host.sh(`docker ps -a --format '{{.Names}} {{.ID}}'`);
  return lines.trim().split("\n").sort();
}

/** The folders of the apps that are down. One slow answer on a busy machine does not count. */
async function failing({ apps }: Box): Promise<string[]> {
  const visits = await Promise.all(apps.map(async (app) => await app.visit() ?? app.visit()));
  const down = apps.filter((_, i) => visits[i] === undefined);
  for (const { folder, lastFailure } of down) console.log(folder, lastFailure);
  return down.map(({ folder }) => folder);
}

/** Visits the apps until the event has lasted long enough, and returns those that ever failed. */
async function visitDuring(box: Box, event: Promise<End>, work?: () => Promise<unknown>) {
  const [end, failed] = [await event, new Set<string>()];
  const endMs = performance.now() + EVENT_MS;
  let isDone = false;
  const visit = async () => {
    for (const folder of await failing(box)) failed.add(folder);
    return isDone && performance.now() > endMs;
  };
  await Promise.all([
    Promise.resolve(work?.()).finally(() => isDone = true),
    until("the event ends", visit, 600_000, 2_000),
  ]).finally(end);
  return [...failed];
}

async function runOtherApp({ host, compose }: Box): Promise<void> {
  const cwd = `${PROJECTS}/other`;
  await host.writeProject(cwd, { services: { app: idleService() } });
  await host.sh(`${compose} up -d`, { cwd });
  await host.sh(`${compose} down`, { cwd });
}

async function withLittle(host: HomeHost): Promise<End> {
  const ends = [await limitProcessor(host), await limitMemory(host, 500)];
  return async () => void await Promise.all(ends.map((end) => end()));
}

/** Each event returns the apps that were down meanwhile. */
const EVENTS: Readonly<Record<string, (box: Box) => Promise<string[] | void>>> = {
  "a frozen engine": (box) => visitDuring(box, freezeEngine(box.host)),
  "fsyncs of 2 s while another app comes and goes": (box) =>
    visitDuring(box, slowFsyncs(box.host), () => runOtherApp(box)),
  "a quarter of a core, and a program that takes all memory": (box) =>
    visitDuring(box, withLittle(box.host), async () => {
      const hog = "docker run --rm --network none busybox:latest dd if=/dev/zero of=/dev/null";
      assert.equal((await box.host.try(`${hog} bs=800M count=1`)).code, 137);
    }),
  "a full system disk": (box) => visitDuring(box, fillDisk(box.host, HOME)),
  "a full data disk": (box) => visitDuring(box, fillDisk(box.host, DATA)),
  "a reboot with the name server first": ({ host }) => reboot(host),
  "a reboot with the agent first, and the name server last": ({ host }) =>
    reboot(host, ["disks", "agent", "engine", "neighbours"]),
  "a power cut, after the inbox was emptied and a folder came back from tar": async ({ host }) => {
    await host.sh(`echo scan >${PROJECTS}/paperless/inbox/bill`);
    await until("the inbox is empty", async () => !await host.sh(`ls ${PROJECTS}/paperless/inbox`));
    await host.labHost.crash();
    await powerOn(host, ["disks"]);
    for (const data of ["gitea/db", "nextcloud/config"]) {
      await restoreFromTar(host, `${PROJECTS}/${data}`);
    }
    await host.start("neighbours");
    await host.labHost.startEngine();
    await host.labHost.startAgent();
  },
};

Deno.test("no app is down or replaced that Compose keeps", async (t) => {
  const parts = ["system disk", "data disk", "engine dns", "backup stack", ...AROUND] as const;
  await withHomeServer("hard-times", { hosts: 2, parts }, async (server) => {
    const fleet: Box = { host: server.host("h1"), compose: "fleet compose", apps: [] };
    const peer: Box = { host: server.host("h2"), compose: "docker compose", apps: [] };
    await fleet.host.sh(`fleet init --advertise-addr ${fleet.host.address}
      fleet policy set --devices`);
    await server.deployNeighbours();
    for (const neighbour of AROUND) await NEIGHBOURS[neighbour](peer.host);
    await Promise.all([fleet, peer].map(async ({ host, compose, apps }) => {
      for (const name of APPS) {
        apps.push(await App.install(host, name));
        await host.sh(`${compose} up -d`, { cwd: apps.at(-1)!.folder });
      }
      for (const app of apps) await app.untilServes("first");
      await runCronJobs(host);
    }));
    for (const [name, happen] of Object.entries(EVENTS)) {
      await t.step(name, async () => {
        const [before, peerBefore] = [await containers(fleet), await containers(peer)];
        const [failed = [], peerFailed = []] = await Promise.all([happen(fleet), happen(peer)]);
        console.log({ name, failed, peerFailed });
        for (const app of fleet.apps) await app.untilServes("first");
        assert.deepEqual(await containers(peer), peerBefore);
        assert.deepEqual(await containers(fleet), before);
        assert.deepEqual(failed.filter((folder) => !peerFailed.includes(folder)), []);
      });
    }
  });
});
