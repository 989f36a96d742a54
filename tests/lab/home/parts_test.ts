/** Each disk, layout and neighbour of the home server is what its name says. */
import assert from "node:assert/strict";
import { must } from "../../../src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";
import { hangShare, reboot } from "../support/home_server/events.ts";
import { DATA, HOME, PROJECTS, SHARE } from "../support/home_server/folders.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { ALL_PARTS, withHomeServer } from "../support/home_server/home_server.ts";
import { type Layout, LAYOUTS, LIBRARY_FILES } from "../support/home_server/layouts.ts";
import { runCronJobs, WIKI } from "../support/home_server/neighbours.ts";

const NAME = "home-parts";
const inside = (service: string, command: string) => `docker compose exec -T ${service} ${command}`;
const READ = inside("app", "cat /data/rows");
const READ_NESTED = `${inside("db", "cat /data/rows")}; ${READ}`;

/** A script for the folder of each running project, and its output. */
const PROOFS: Readonly<Record<Layout, readonly [string, string]>> = {
  "mount point": [`mountpoint -q data; ${READ}`, "precious"],
  "mount inside": [
    `mountpoint -q data/child; ${inside("app", "cat /data/child/rows")}`,
    "precious",
  ],
  "Btrfs subvolume": [
    `btrfs subvolume show data >/dev/null; lsattr data/rows | cut -d ' ' -f 1 | tr -d -; ${READ}`,
    "C precious",
  ],
  "link": [`realpath data; ${READ}`, `${DATA}/linked precious`],
  "nested folders": [`ls data/db; ${READ_NESTED}`, "rows precious precious"],
  "nested link": [`realpath data/db; ${READ_NESTED}`, `${DATA}/fast precious precious`],
  "project folder": [inside("app", "ls /data"), "compose.yaml rows"],
  "SQLite file": [
    `ls; ${inside("app", "sh -c 'test -s /data/app.db-wal && echo log'")}`,
    "app.db compose.yaml log",
  ],
  "hard links": [
    `${inside("app", "stat -c %h /downloads/rows")}; cd ../player; docker compose up -d
    ${inside("app", "stat -c %h /films/rows")}; docker compose down`,
    "2 2",
  ],
  "many files": [`${inside("app", "find /library -type f")} | wc -l`, `${LIBRARY_FILES}`],
  "RAM disk": [inside("app", "stat -f -c %T /logs"), "tmpfs"],
  "network share": [
    `findmnt -no FSTYPE ${SHARE}; ${inside("app", "cat /archive/rows")}`,
    "fuse precious",
  ],
  "private home": [
    `stat -c '%u %a' ${HOME}; ${inside("app", "sh -c 'id -u; touch /data/rows'")}`,
    "1000 700 1000",
  ],
};

const words = (text: string) => text.trim().split(/\s+/).join(" ");

async function checkDisks(host: HomeHost): Promise<void> {
  const { folder, dataDir } = host.labHost.layout;
  const df = async (path: string) =>
    words(await host.sh(`df -k --output=source,size,pcent ${path} | tail -n 1`)).split(" ");
  const [system, data] = [await df(HOME), await df(PROJECTS)];
  assert.match(`${system[0]} ${data[0]}`, /^(\/dev\/loop\d+) (?!\1$)\/dev\/loop\d+$/);
  for (const path of [`${folder}/docker`, dataDir]) assert.equal((await df(path))[0], system[0]);
  assert(Number(data[1]) > Number(system[1]));
  assert.match(data[2]!, /^6\d%$/);
}

async function checkNeighbours(host: HomeHost): Promise<void> {
  assert.equal(words(await host.sh("getent hosts server.lan")), `${host.address} server.lan`);
  assert.equal(await host.sh(`curl -fsS ${host.address}`), "the web server of the host");
  const lookUp = "docker run --rm busybox:latest nslookup -type=a router.lan.";
  assert.match(await host.sh(lookUp), /router\.lan\s+Address: 198\.51\.100\.1/);
  await until(
    "the wiki",
    async () => await host.sh(`curl -fs 127.0.0.1:${WIKI.port}`) === "wiki\n",
  );
  await checkReader(host, "docker exec backup");
}

async function checkReader(host: HomeHost, exec: string): Promise<void> {
  assert.equal(await host.sh(`${exec} cat /source/dot/rows`), "precious\n");
  assert.match((await host.try(`${exec} touch /source/dot/rows`)).stderr, /Read-only/);
}

Deno.test("the parts of the home server", async (t) => {
  await withHomeServer(NAME, { parts: ALL_PARTS }, async (server) => {
    const host = server.host("h1");
    await t.step("disks", () => checkDisks(host));
    for (const [layout, [script, expected]] of Object.entries(PROOFS)) {
      await t.step(layout, async () => {
        const options = { cwd: LAYOUTS[layout as Layout].folder };
        await host.sh("docker compose up -d", options);
        assert.equal(words(await host.sh(script, options)), expected);
        await host.sh("docker compose down", options);
      });
    }
    await t.step("the share hangs and returns", async () => {
      const end = await hangShare(host);
      assert.equal((await host.try(`timeout -s KILL 2 ls ${SHARE}/archive`)).code, 137);
      await end();
      assert.equal(await host.sh(`ls ${SHARE}/archive`), "rows\n");
    });
    await t.step("neighbours", () => checkNeighbours(host));
    await t.step("cron starts the wiki and prunes", async () => {
      await host.sh("docker compose stop; docker create --name old busybox:latest", {
        cwd: WIKI.folder,
      });
      await runCronJobs(host);
      assert.equal(
        words(await host.sh("docker ps -a --format {{.Names}} | sort")),
        "backup wiki-web-1",
      );
    });
    await t.step("all parts return after a reboot, with an empty RAM disk", async () => {
      await reboot(host);
      await checkDisks(host);
      await checkNeighbours(host);
      const kept =
        `cat mounted/data/rows subvolume/data/rows ${SHARE}/archive/rows; ls logging/logs`;
      assert.equal(await host.sh(kept, { cwd: PROJECTS }), "precious\n".repeat(3));
    });
  });
  await until("no loop device", async () => !(await must(["losetup", "-l"])).includes(`/${NAME}/`));
});

for (const fileSystem of ["xfs", "btrfs"] as const) {
  Deno.test(`a data disk with ${fileSystem}, and the backup stack`, async () => {
    const parts = ["system disk", "data disk", "project folder", "backup stack"] as const;
    await withHomeServer(NAME, { parts, dataDisk: { fileSystem } }, async (server) => {
      const host = server.host("h1");
      assert.equal(await host.sh(`findmnt -no FSTYPE ${DATA}`), `${fileSystem}\n`);
      await checkDisks(host);
      await server.form();
      await checkReader(host, "fleet exec backup_reader --");
    });
  });
}
