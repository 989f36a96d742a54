/** Real databases are cloned under writes, on one machine and on three. */
import assert from "node:assert/strict";
import { quickRepository } from "../../support/quick_repository.ts";
import { until } from "../../support/until.ts";
import { BANK, BROKEN_RULES, ENTRIES, SCHEMA, transfer } from "../support/databases/bank.ts";
import { powerOn } from "../support/home_server/events.ts";
import { DATA, HOME } from "../support/home_server/folders.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService, loadToolsImage, TOOLS_IMAGE } from "../support/home_server/images.ts";
import { loadPostgresImage, POSTGRES_IMAGE } from "../support/postgres_image.ts";
import { fromRoot } from "@/scripts/run.ts";

const PASSWORD = "a-long-password";
const PATIENCE_MS = 240_000;
const PSQL = "/pg/psql -XqtA -v ON_ERROR_STOP=1 -h /tmp -U postgres";
const SQLITE = "sqlite3 -bail -cmd '.timeout 20000' /data/notes.db";
const cwd = PROJECTS;

const SHOP = {
  name: "shop",
  services: {
    db: {
      ...BANK[0]!.service,
      command: [
        "sh",
        "-c",
        "[ -e /data/db ] || /pg/initdb -D /data/db -A trust --no-locale --no-sync -k\n" +
        "echo 'host all all all trust' >>/data/db/pg_hba.conf\n" +
        "exec /pg/postgres -D /data/db -k /tmp -c 'listen_addresses=*'",
      ],
      healthcheck: { test: `${PSQL} -c 'SELECT 1'`, interval: "2s", retries: 60 },
    },
    web: {
      image: POSTGRES_IMAGE,
      command: ["httpd", "-f", "-h", "/www"],
      init: true,
      ports: ["8080:80"],
      environment: { DATABASE_HOST: "db", MODE: "${MODE}" },
      volumes: ["./web.conf:/web.conf:ro"],
      depends_on: { db: { condition: "service_healthy" } },
    },
  },
  volumes: { postgres: { name: "the-database" } },
};

/** Its uploads are on another disk, behind a link inside the folder with the database. */
const NOTES = {
  services: {
    app: {
      ...idleService("./data:/data", "./data/uploads:/uploads", "./state.txt:/state.txt"),
      image: TOOLS_IMAGE,
    },
  },
};

/** Each note's upload is written before its row. */
const WRITE_NOTES = `while :; do
  n=$(($(${SQLITE} 'SELECT count(*) FROM notes') + 1))
  echo $n >/uploads/$n; ${SQLITE} "INSERT INTO notes VALUES ($n)"; sleep 0.2
done`;
const CHECK_NOTES = `${SQLITE} 'PRAGMA integrity_check'
n=$(${SQLITE} 'SELECT count(*) FROM notes')
[ $n -gt 0 ] && [ "$(cat /uploads/$n)" = $n ] && [ ! -e /uploads/$((n + 2)) ] && cat /state.txt`;

const TRANSFERS = `n=0; while :; do n=$((n + 1)); echo "${
  transfer(1).replace("VALUES (1)", "VALUES ($n)")
}"; sleep 0.1; done | ${PSQL}`;

const container = (app: string, service: string) =>
  `$(docker ps -q --filter name=^/${app}[-_]${service}[-.])`;

const inContainer = (host: HomeHost, app: string, service: string, script: string) =>
  host.sh(`docker exec -i ${container(app, service)} sh -e`, { stdin: script });

async function inBackground(host: HomeHost, app: string, service: string, script: string) {
  await host.sh(
    `docker exec -i ${container(app, service)} sh -c 'cat >/tmp/writer'
    docker exec -d ${container(app, service)} sh /tmp/writer`,
    { stdin: script },
  );
}

const query = (host: HomeHost, app: string, sql: string) =>
  host.sh(`docker exec -i ${container(app, "db")} ${PSQL}`, { stdin: sql });

async function deploy(host: HomeHost, app: string, project: object): Promise<void> {
  await host.writeProject(`${PROJECTS}/${app}`, project);
  await host.sh("fleet up --quiet --yes", { cwd: `${PROJECTS}/${app}` });
}

/** Returns the number of transfers that the clone has. */
async function soundShop(host: HomeHost, clone: string): Promise<number> {
  assert.equal(await inContainer(host, clone, "db", BANK[0]!.check[0]), "");
  assert.equal(await query(host, clone, BROKEN_RULES), "");
  const visit = await inContainer(
    host,
    clone,
    "web",
    "/www/cgi-bin/visits; cat /web.conf; echo $MODE",
  );
  assert.match(visit, /\n1 visits on PostgreSQL.*\nworkers 4\nlive\n$/);
  return Number(await query(host, clone, ENTRIES));
}

async function remove(hosts: readonly HomeHost[], ...clones: string[]): Promise<void> {
  await hosts[0]!.sh(`fleet stack rm --yes --volumes ${clones.join(" ")}`);
  const named = new RegExp(clones.join("|"));
  const lists = ["status", "stack ls", "volume ls", "service ls", "network ls", "secret ls"];
  assert.doesNotMatch(
    await hosts[0]!.sh(lists.map((list) => `fleet ${list} || :`).join("\n")),
    named,
  );
  for (const host of hosts) {
    const onHost = `docker volume ls; ls /var/lib/fleet-stacks
      find $(docker info -f '{{.DockerRootDir}}')/fleet-volumes -maxdepth 2 || :`;
    assert.doesNotMatch(await host.sh(onHost), named);
  }
}

async function seconds(work: () => Promise<unknown>): Promise<string> {
  const startMs = performance.now();
  await work();
  return `${((performance.now() - startMs) / 1_000).toFixed(1)} s`;
}

const OPTIONS = {
  hosts: 3,
  parts: ["system disk", "data disk"],
  systemFileSystem: "xfs",
  systemDiskMib: 6_144,
} as const;

Deno.test("apps are cloned with their data", (t) =>
  withHomeServer("clones", OPTIONS, async (server) => {
    const [h1, h2, h3] = server.hosts as [HomeHost, HomeHost, HomeHost];
    const repository = `${h1.labHost.layout.folder}/repository`;
    await quickRepository(repository, PASSWORD);
    await Deno.writeTextFile(`${repository}.password`, PASSWORD);
    await loadToolsImage(h1);
    await loadPostgresImage([h1.labHost]);
    await h1.sh(
      `fleet init --advertise-addr ${h1.address}
      fleet volume repository --password-file ${repository}.password ${repository}
      mkdir -p shop notes/data ${DATA}/uploads; ln -s ${DATA}/uploads notes/data/uploads
      echo MODE=live >shop/.env; echo workers 4 >shop/web.conf; echo first >notes/state.txt`,
      { cwd },
    );
    await deploy(h1, "shop", SHOP);
    await deploy(h1, "notes", NOTES);
    await query(h1, "shop", SCHEMA);
    await inContainer(
      h1,
      "notes",
      "app",
      `${SQLITE} 'PRAGMA journal_mode = WAL; CREATE TABLE notes (n)'`,
    );
    await inBackground(h1, "shop", "db", TRANSFERS);
    await inBackground(h1, "notes", "app", WRITE_NOTES);
    const transfers = async () => Number(await query(h1, "shop", ENTRIES));
    await until("the shop has transfers", async () => await transfers() > 0, PATIENCE_MS, 500);

    await t.step("PostgreSQL and its web app are cloned under writes", async () => {
      const before = await transfers();
      const said = await h1.sh("fleet stack clone shop trial", { cwd });
      assert.match(said, /trial (runs|has started), sealed: http.*\nIts project is in .\/trial\n$/);
      const cloned = await soundShop(h1, "trial");
      assert.ok(before <= cloned && cloned < await transfers(), `${before}, then ${cloned}`);
    });

    await t.step("in its folder, fleet up and fleet compose mean the clone", async () => {
      const inClone = { cwd: `${cwd}/trial` };
      const containers = await h1.sh("docker ps -q");
      await h1.sh("fleet up --quiet", inClone);
      assert.equal(await h1.sh("docker ps -q"), containers);
      await h1.sh(
        `export COMPOSE_PROJECT_NAME=shop
        fleet compose exec -T db ${PSQL} -c 'DROP TABLE entries'
        sed -i s/live/test/ .env; fleet up --quiet`,
        inClone,
      );
      assert.equal(await inContainer(h1, "trial", "web", "echo $MODE"), "test\n");
      assert.equal(await inContainer(h1, "shop", "web", "echo $MODE"), "live\n");
      assert.equal(await query(h1, "shop", BROKEN_RULES.split(";").slice(0, 3).join(";")), "");
    });

    await t.step(
      "SQLite and its uploads are cloned, and no link leads to the original",
      async () => {
        await h1.sh("fleet stack clone notes draft", { cwd });
        assert.equal(await inContainer(h1, "draft", "app", CHECK_NOTES), "ok\nfirst\n");
        await inContainer(h1, "draft", "app", "rm /uploads/1; echo second >/state.txt");
        assert.equal(await h1.sh(`cat ${DATA}/uploads/1 notes/state.txt`, { cwd }), "1\nfirst\n");
      },
    );

    await t.step("a removed clone leaves nothing, and its folder deploys nothing", async () => {
      await remove([h1], "trial", "draft");
      const { stderr } = await h1.try("fleet up", { cwd: `${cwd}/trial` });
      assert.match(stderr, /the clone trial was removed/);
    });

    await t.step(
      "a backup is cloned, also through its link and after its app is gone",
      async () => {
        await h1.sh("fleet stack backup notes");
        const [id] = /\b[0-9a-f]{8}\b/.exec(await h1.sh("fleet stack backups notes"))!;
        await h1.sh(`fleet stack rm --yes notes; echo changed >${DATA}/uploads/1`);
        await h1.sh(`fleet stack clone --backup ${id} notes monday`, { cwd });
        const inClone = await inContainer(h1, "monday", "app", `${CHECK_NOTES}; cat /uploads/1`);
        assert.equal(inClone, "ok\nfirst\n1\n");
        assert.equal(await h1.read(`${DATA}/uploads/1`), "changed\n");
        await remove([h1], "monday");
      },
    );

    await t.step("a copy on XFS takes almost no room, and one on ext4 is timed", async () => {
      const free = async () => Number(await h1.sh(`df -m --output=avail ${HOME} | tail -n 1`));
      const fill = (folder: string, mib: number) =>
        `mkdir -p ${folder}; dd if=/dev/zero of=${folder}/rows bs=1M count=${mib} conv=fsync status=none`;
      const xfs = { services: { app: idleService("data:/data") }, volumes: { data: {} } };
      const firstUp = await seconds(() => deploy(h1, "large", xfs));
      await h1.sh(fill("$(docker volume inspect -f '{{.Mountpoint}}' large_data)", 1_024));
      const freeBefore = await free();
      const onXfs = await seconds(() => h1.sh("fleet stack clone large shared", { cwd }));
      assert.ok(freeBefore - await free() < 100);
      await h1.sh(fill(`${DATA}/plain`, 1_024));
      await deploy(h1, "plain", { services: { app: idleService(`${DATA}/plain:/data`) } });
      const cp = await seconds(() => h1.sh(`cp -a ${DATA}/plain ${HOME}; sync -f ${HOME}`));
      const fromExt4 = await seconds(() => h1.sh("fleet stack clone plain copied", { cwd }));
      const times =
        `1 GiB: first up ${firstUp}, XFS ${onXfs}; cp -a ${cp}, from ext4 ${fromExt4}\n`;
      await Deno.writeTextFile(fromRoot("dist/test-logs/clone-times.txt"), times);
      await h1.sh(`rm -r ${HOME}/plain; fleet stack rm --yes --volumes shared copied large plain`);
    });

    const token = (await h1.sh("fleet join-token -q worker")).trim();
    for (const host of [h2, h3]) await host.sh(`fleet join --token ${token} ${h1.address}`);

    await t.step("a clone goes to another machine if its original's takes no work", async () => {
      await h1.sh("fleet node update --availability pause h1");
      try {
        assert.match(await h1.sh("fleet stack clone shop afar", { cwd }), /copied to h2/);
        assert.ok(await soundShop(h2, "afar") > 0);
        await remove(server.hosts, "afar");
      } finally {
        await h1.sh("fleet node update --availability active h1");
      }
    });

    await t.step("the data of two machines is of one moment", async () => {
      const counter = (volume: string, host: string) => ({
        ...idleService(`${volume}:/data`),
        command: [
          "sh",
          "-c",
          "[ -e /data/log ] || while date +%s >>/data/log; do sleep 0.2; done; sleep 100000",
        ],
        deploy: { placement: { constraints: [`node.hostname==${host}`] } },
      });
      const services = { a: counter("a", "h2"), b: counter("b", "h3") };
      await deploy(h1, "pair", { services, volumes: { a: {}, b: {} } });
      assert.match(await h1.sh("fleet stack clone pair twin", { cwd }), /to h2\n.*to h3\n/);
      const last = async (host: HomeHost, service: string) =>
        Number(await inContainer(host, "twin", service, "tail -n 1 /data/log"));
      assert.ok(Math.abs(await last(h2, "a") - await last(h3, "b")) <= 2);
      await h1.sh("fleet stack rm --yes --volumes twin pair");
    });

    await t.step("the writes that a failover has left behind are cloned", async () => {
      await deploy(h1, "diary", {
        services: { app: idleService("data:/data") },
        volumes: { data: {} },
      });
      await inContainer(h1, "diary", "app", "echo copied >/data/rows");
      await h1.sh(
        "fleet stack move --yes diary h2; fleet volume update --copies 2 --every 1h diary_data",
      );
      const hasCopy = async () =>
        /"Copies":\[\{/.test(
          JSON.stringify(await server.lab.get("h1", "/fleet/volumes/diary_data")),
        );
      await until("the copy has arrived", hasCopy, PATIENCE_MS, 1_000);
      await inContainer(h2, "diary", "app", "echo left >>/data/rows");
      await h2.labHost.crash();
      const failsOver = async () =>
        (await h1.try("fleet volume use-copy --yes diary_data")).code === 0;
      await until("the copy takes over", failsOver, PATIENCE_MS, 5_000);
      await powerOn(h2);
      const findLeft = async () => {
        const list = await h1.sh("fleet volume ls");
        const [id] = /diary_data@\S+(?= .*h2)/.exec(list) ?? [];
        assert.ok(id, list);
        await h1.sh(`fleet stack clone --dry-run --kept ${id} diary lost`, { cwd });
        await h1.sh(`fleet stack clone --kept ${id} diary lost`, { cwd });
        return true;
      };
      await until("h2 offers its writes", findLeft, 60_000, 5_000);
      assert.equal(await inContainer(h2, "lost", "app", "cat /data/rows"), "copied\nleft\n");
    });
  }));
