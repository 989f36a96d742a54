/** Real databases are proven on one machine and on three, and each kind of bad backup fails. */
import assert from "node:assert/strict";
import { quickRepository } from "../../support/quick_repository.ts";
import { until } from "../../support/until.ts";
import { BANK } from "../support/databases/bank.ts";
import { powerOn } from "../support/home_server/events.ts";
import { HOME } from "../support/home_server/folders.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService, loadToolsImage, TOOLS_IMAGE } from "../support/home_server/images.ts";
import { BINARY } from "../support/fleet_lab.ts";
import { registryOf, startRegistry } from "../support/judge/outsider.ts";
import { loadMariadbImage } from "../support/mariadb_image.ts";
import { loadPostgresImage, POSTGRES_IMAGE } from "../support/postgres_image.ts";

const PASSWORD = "a-long-password";
const KEY_FILE = "/srv/keys/notes.key";
const PSQL = "/pg/psql -XqtA -h /tmp -U postgres";
const MARIADB = "mariadb --no-defaults -S /tmp/socket bank";
const serviceOf = (name: string) => BANK.find((database) => database.name === name)!.service;
const healthcheck = (test: string) => ({ test, interval: "2s", retries: 60 });

const SHOP = {
  services: {
    db: {
      ...serviceOf("postgres"),
      command: [
        "sh",
        "-c",
        "[ -e /data/db ] || /pg/initdb -D /data/db -A trust --no-locale --no-sync\n" +
        "echo 'host all all all trust' >>/data/db/pg_hba.conf\n" +
        "exec /pg/postgres -D /data/db -k /tmp -c 'listen_addresses=*'",
      ],
      healthcheck: healthcheck(`${PSQL} -c 'SELECT 1'`),
      labels: { "fleet.backup.test": `${PSQL} -c 'SELECT 1 / count(*) FROM orders'` },
    },
    web: {
      image: POSTGRES_IMAGE,
      command: ["httpd", "-f", "-h", "/www"],
      init: true,
      ports: ["8080:80"],
      volumes: ["./dumps:/dumps"],
      depends_on: { db: { condition: "service_healthy" } },
      healthcheck: healthcheck("/pg/psql -h db -U postgres -c 'SELECT 1'"),
    },
  },
  volumes: { postgres: {} },
};

const notes = (...mounts: string[]) => ({
  services: {
    app: {
      ...idleService("data:/data", "./uploads:/uploads", ...mounts),
      image: TOOLS_IMAGE,
      command: [
        "sh",
        "-ec",
        `${mounts.length > 0 ? "cat /keys/notes.key" : ":"}
        sqlite3 /data/notes.db 'PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS notes (text)'
        exec sleep 100000`,
      ],
    },
  },
  volumes: { data: {} },
});

async function deploy(host: HomeHost, app: string, project: object): Promise<void> {
  await host.writeProject(`${PROJECTS}/${app}`, project);
  await host.sh("fleet up --quiet --yes", { cwd: `${PROJECTS}/${app}` });
}

const inContainer = (host: HomeHost, app: string, service: string, script: string) =>
  host.sh(`docker exec -i $(docker ps -q --filter name=${app}[-_]${service}) sh -e`, {
    stdin: script,
  });

const backUp = (host: HomeHost, app: string) => host.try(`fleet stack backup ${app}`);

async function assertProof(host: HomeHost, app: string, code: number, words: RegExp) {
  const result = await host.try(`fleet stack backup --test ${app}`);
  assert.match(result.stdout + result.stderr, words);
  assert.equal(result.code, code);
}

async function untilNothingIsLeft(hosts: readonly HomeHost[]): Promise<void> {
  const lists = "docker ps -a; docker volume ls; docker network ls; ls /var/lib/fleet-stacks";
  for (const host of hosts) {
    const isClean = async () => !(await host.sh(lists)).includes("proof-");
    await until(`${host.name} has nothing of a proof`, isClean, 120_000, 2_000);
  }
  const ofCluster = "fleet status; fleet stack ls; fleet volume ls; fleet history";
  const isUnlisted = async () => !(await hosts[0]!.sh(ofCluster)).includes("proof-");
  await until("no list has a proof's clone", isUnlisted, 30_000, 2_000);
}

async function initWithRepository(host: HomeHost): Promise<void> {
  const repository = `${host.labHost.layout.folder}/repository`;
  await quickRepository(repository, PASSWORD);
  await Deno.writeTextFile(`${repository}.password`, PASSWORD);
  await host.sh(`fleet init --advertise-addr ${host.address}
    fleet volume repository --password-file ${repository}.password ${repository}`);
}

/** Starts the agent again with a wall clock that is so many days behind. */
async function restartDaysAgo({ labHost }: HomeHost, days: number): Promise<void> {
  await labHost.stop("agent");
  const fakeTime = {
    LD_PRELOAD: "/usr/$LIB/faketime/libfaketimeMT.so.1",
    FAKETIME: `-${days}d`,
    DONT_FAKE_MONOTONIC: "1",
  };
  await labHost.startAgent([BINARY], [], days > 0 ? fakeTime : {});
}

Deno.test("proofs start by themselves", (t) =>
  withHomeServer("weekly", {}, async (server) => {
    const h1 = server.host("h1");
    // libfaketime names its semaphores after process ids, which other hosts have too.
    await h1.sh("mkdir -p /dev/shm; mount -t tmpfs shm /dev/shm");
    await restartDaysAgo(h1, 8);
    await initWithRepository(h1);
    await h1.write(`${PROJECTS}/diary/data/rows`, "row\n");
    await deploy(h1, "diary", { services: { app: idleService("./data:/data") } });
    await h1.sh("fleet stack backup --all --schedule '0 3 * * *'; fleet stack backup diary");

    for (const [days, which] of [[7, "a day after the schedule"], [0, "a week later"]] as const) {
      await t.step(`a proof follows the nightly backup ${which}`, async () => {
        await restartDaysAgo(h1, days);
        const isProven = async () => {
          const { stdout } = await h1.try("fleet status diary");
          return /backup: proven \d+ s ago/.test(stdout);
        };
        await until("status shows a new proof", isProven, 300_000, 10_000);
      });
    }

    await t.step("an app that needs a name outside, and says nothing, is no alarm", async () => {
      await h1.write(`${PROJECTS}/bot/data/rows`, "row\n");
      const script = "ping -c 1 other >/dev/null 2>&1 || exit 1; exec sleep 100000";
      const app = { ...idleService("./data:/data"), command: ["sh", "-c", script] };
      const networks = { default: { external: true, name: "common" } };
      await h1.sh("fleet network create common");
      await deploy(h1, "other", { services: { other: idleService() }, networks });
      await deploy(h1, "bot", { services: { app }, networks });
      await backUp(h1, "bot");
      await assertProof(h1, "bot", 1, /app needs the internet or another app/);

      const { stdout } = await h1.try("fleet stack clone bot trial");
      assert.match(stdout, /Its project is in/);
      assert.doesNotMatch(stdout, /trial runs/);
    });
  }));

Deno.test("backups prove themselves", (t) =>
  withHomeServer("proofs", { hosts: 4 }, async (server) => {
    const [h1, h2, h3, outsider] = server.hosts as [HomeHost, HomeHost, HomeHost, HomeHost];
    await loadToolsImage(h1);
    await loadPostgresImage([h1.labHost]);
    await initWithRepository(h1);
    await h1.write(`${PROJECTS}/shop/dumps/shop.sql`, "COPY orders FROM stdin;\n");
    await h1.write(`${PROJECTS}/notes/uploads/photo.jpg`, "a photo");
    await deploy(h1, "shop", SHOP);
    await deploy(h1, "notes", notes());

    await t.step("PostgreSQL is proven once the owner's check finds its rows", async () => {
      await inContainer(
        h1,
        "shop",
        "db",
        `${PSQL} -c 'CREATE TABLE orders AS SELECT 1 AS id;
        CREATE TABLE invoices AS SELECT generate_series(1, 5000) AS id'`,
      );
      await backUp(h1, "shop");
      assert.match(
        await h1.sh("fleet stack backup --test shop"),
        /shop starts from its backup .*1 volume and 1 folder.*check/,
      );
      assert.match(await h1.sh("fleet status shop"), /backup: proven .* ago/);
    });

    await t.step("SQLite fails without rows, and is proven with them", async () => {
      await backUp(h1, "notes");
      await assertProof(h1, "notes", 3, /notes.db in volume notes_data has no rows/);
      await inContainer(
        h1,
        "notes",
        "app",
        `sqlite3 /data/notes.db 'INSERT INTO notes
        SELECT hex(randomblob(100)) FROM generate_series(1, 500)'`,
      );
      await backUp(h1, "notes");
      await assertProof(h1, "notes", 0, /notes starts from its backup/);
    });

    await t.step("MariaDB is proven, and fails with a damaged table", async () => {
      await loadMariadbImage(h1.labHost);
      const db = { ...serviceOf("mariadb"), healthcheck: healthcheck(`${MARIADB} -e 'SELECT 1'`) };
      await deploy(h1, "wiki", { services: { db }, volumes: { mariadb: {} } });
      await inContainer(
        h1,
        "wiki",
        "db",
        `${MARIADB} -e 'CREATE TABLE pages AS SELECT seq FROM seq_1_to_5000'`,
      );
      await backUp(h1, "wiki");
      await assertProof(h1, "wiki", 0, /wiki starts from its backup/);
      await h1.sh(`fleet stop wiki_db
        file=$(docker volume inspect -f '{{.Mountpoint}}' wiki_mariadb)/db/bank/pages.ibd
        dd if=/dev/urandom of=$file bs=16k seek=5 count=2 conv=notrunc
        fleet start wiki_db`);
      await backUp(h1, "wiki");
      await assertProof(h1, "wiki", 3, /MariaDB in db is damaged/);
      await h1.sh("fleet stack rm --yes --volumes wiki");
    });

    await t.step("an empty dump fails, and names the backup that did start", async () => {
      await h1.write(`${PROJECTS}/shop/dumps/shop.sql`, "");
      await backUp(h1, "shop");
      await assertProof(h1, "shop", 3, /dumps\/shop.sql is empty[^]*newest backup that did start/);
      assert.match((await h1.try("fleet doctor --quiet")).stdout, /has failed its proof/);
      await h1.write(`${PROJECTS}/shop/dumps/shop.sql`, "COPY orders FROM stdin;\n");
    });

    await t.step("a key file that only this machine has fails", async () => {
      await h1.write(KEY_FILE, "key\n");
      await deploy(h1, "notes", notes("/srv/keys:/keys:ro"));
      await backUp(h1, "notes");
      await assertProof(h1, "notes", 3, /app does not start[^]*notes.key.*No such file/);
      await deploy(h1, "notes", notes());
    });

    await t.step("a vanished image fails", async () => {
      await startRegistry(outsider);
      const app = { ...idleService("./data:/data"), image: `${registryOf(outsider)}/app:1` };
      await h1.write(`${PROJECTS}/pulled/data/rows`, "row\n");
      await deploy(h1, "pulled", { services: { app } });
      await backUp(h1, "pulled");
      await outsider.sh(`rm -r ${HOME}/registry/docker/registry/v2/repositories/app`);
      await assertProof(h1, "pulled", 3, /neither the backup nor a registry has the image/);
    });

    await t.step("a power cut leaves nothing of a proof", async () => {
      await backUp(h1, "notes");
      await h1.sh("fleet stack backup --test --detach notes");
      const runs = async () => /proof-/.test(await h1.sh("docker ps"));
      await until("the clone runs", runs, 120_000, 500);
      await h1.labHost.crash();
      await powerOn(h1);
      await untilNothingIsLeft([h1]);
    });

    await t.step("both apps are proven on three machines", async () => {
      const token = (await h1.sh("fleet join-token -q worker")).trim();
      for (const host of [h2, h3]) await host.sh(`fleet join --token ${token} ${h1.address}`);
      await h1.sh("fleet stack move --yes notes h2");
      for (const app of ["shop", "notes"]) {
        await backUp(h1, app);
        await assertProof(h1, app, 0, /starts from its backup/);
      }
      assert.doesNotMatch((await h1.try("fleet doctor --quiet")).stdout, /(shop|notes).*its proof/);
    });

    await t.step("damaged files of PostgreSQL and SQLite fail", async () => {
      await inContainer(
        h1,
        "shop",
        "db",
        `${PSQL} -c 'VACUUM FREEZE invoices' -c CHECKPOINT
        file=/data/db/$(${PSQL} -c "SELECT pg_relation_filepath('invoices')")
        busybox dd if=/dev/urandom of=$file bs=8k seek=3 count=1 conv=notrunc`,
      );
      await inContainer(
        h2,
        "notes",
        "app",
        "dd if=/dev/urandom of=/data/notes.db bs=4k seek=9 count=1 conv=notrunc",
      );
      for (const app of ["shop", "notes"]) await backUp(h1, app);
      await assertProof(h1, "shop", 3, /PostgreSQL in db is damaged[:;] .*invalid page/);
      await assertProof(h1, "notes", 3, /notes.db in volume notes_data is damaged/);
      await untilNothingIsLeft([h1, h2, h3]);
    });
  }));
