/** `docker compose up` out of habit, with the real Compose and a real PostgreSQL. */
import assert from "node:assert/strict";
import type { HistoryEntry } from "@/src/features/history/model/happening.ts";
import type { ProblemList } from "@/src/model/problem.ts";
import { until } from "../../support/until.ts";
import { reboot } from "../support/home_server/events.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";
import { loadPostgresImage, POSTGRES_IMAGE } from "../support/postgres_image.ts";

const cwd = `${PROJECTS}/shop`;
const DATA = "/var/lib/postgresql/data";
const SLOW_MS = 120_000;
/** Some versions of Compose stumble over the cluster's network, which would hide a second copy. */
const NO_NETWORK = { network_mode: "none" };
/** Without an entry point, the server reaches its files sooner than that of the usual image. */
const database = (source: string) => ({
  ...NO_NETWORK,
  image: POSTGRES_IMAGE,
  user: "999",
  restart: "always",
  stop_signal: "SIGINT",
  command: ["/pg/postgres", "-D", DATA, "-k", "/tmp"],
  volumes: [`${source}:${DATA}`],
});
const initdb = (source: string) =>
  `docker run --rm -v ${source}:${DATA} busybox chown 999 ${DATA}
   docker run --rm -u 999 -v ${source}:${DATA} ${POSTGRES_IMAGE} /pg/initdb -D ${DATA} -A trust --no-locale -N`;
const SHOP = {
  services: {
    db: database("./db"),
    web: { ...idleService(), ...NO_NETWORK, depends_on: ["db"], deploy: { replicas: 2 } },
    files: {
      ...idleService("files:/files", "./media:/media"),
      ...NO_NETWORK,
      container_name: "my-files",
    },
  },
  volumes: { files: {} },
};

const words = (text: string): string[] => text.split(/\s+/).filter(Boolean).sort();
const held = async (host: HomeHost) =>
  words(await host.sh("docker ps -a -f label=io.fleet.node --format {{.Names}}"));
const holds = (host: HomeHost, name: string) =>
  until(`a task has ${name}`, async () => (await held(host)).includes(name), SLOW_MS);

/** A database of fleet, with the number of rows that it has confirmed. */
class Rows {
  #confirmed = 0;
  readonly #container: string;

  constructor(readonly host: HomeHost, readonly service: string) {
    this.#container = `$(docker ps -q -f label=com.docker.swarm.service.name=${service})`;
  }

  #ask(sql: string) {
    return this.host.try(`docker exec ${this.#container} /pg/psql -qtA -h /tmp -c "${sql}"`);
  }

  async add(): Promise<boolean> {
    const { code } = await this.#ask(
      "CREATE TABLE IF NOT EXISTS t (); INSERT INTO t DEFAULT VALUES",
    );
    if (code === 0) this.#confirmed++;
    return code === 0;
  }

  startedAt(): Promise<string> {
    return this.host.sh(
      `echo ${this.#container} | xargs -r docker inspect -f {{.State.StartedAt}}`,
    );
  }

  /** A crash shows whether the files on the disk are sound. */
  async surviveCrash(): Promise<void> {
    await until("the database takes a row", () => this.add(), SLOW_MS);
    await this.host.sh(`kill -9 $(docker inspect -f {{.State.Pid}} ${this.#container})`);
    await until("the database is back", () => this.add(), SLOW_MS);
    assert.equal(Number((await this.#ask("SELECT count(*) FROM t")).stdout), this.#confirmed);
  }

  /** Types a command that gets past the names, and waits until its copy is gone. */
  async outlive(command: string, project: string): Promise<void> {
    await until("the database takes a row", () => this.add(), SLOW_MS);
    const before = await this.startedAt();
    const since = Date.now() / 1000;
    await this.host.try(command, { cwd });
    const labels =
      `-f label=com.docker.compose.project=${project} -f label=com.docker.compose.service=db -f label=com.docker.compose.oneoff`;
    await until(
      "the copy is gone",
      async () => await this.host.sh(`docker ps -aq ${labels}`) === "",
    );
    const starts = await this.host.sh(
      `docker events --since ${since} --until ${Date.now() / 1000} -f event=start ${labels}`,
    );
    if (starts !== "") await this.restarts(before);
    await this.surviveCrash();
  }

  async restarts(before: string): Promise<void> {
    const isNew = async () => !["", before].includes(await this.startedAt());
    await until("the database has restarted", isNew, SLOW_MS);
  }
}

Deno.test("docker compose starts no second database beside fleet's", async (t) => {
  await withHomeServer("home-habit", { hosts: 2 }, async (server) => {
    await server.form({ managers: 1 });
    const [h1, h2] = [server.host("h1"), server.host("h2")];
    await loadPostgresImage([h1.labHost]);
    const sh = (script: string) => h1.sh(script, { cwd });
    const isRefused = async (host: HomeHost, command: string) => {
      const running = () => host.sh("docker ps -q -f label=com.docker.compose.oneoff");
      const before = await running();
      const { code, stderr } = await host.try(command, { cwd });
      assert.notEqual(code, 0, command);
      assert.match(stderr, /is already in use/, `${command}: ${stderr}`);
      assert.equal(await running(), before, command);
    };
    const rows = new Rows(h1, "shop_db");
    await h1.writeProject(cwd, SHOP);
    await sh(`${initdb(`${cwd}/db`)}; docker compose up -d`);

    await t.step("after a takeover, up and run fail before anything starts", async () => {
      assert.match(await sh("fleet up --yes"), /type "fleet compose" in its place/);
      assert.deepEqual((await held(h1)).slice(0, 2), ["my-files", "shop-db-1"]);
      assert.equal(
        await sh("docker inspect -f {{.Config.Image}} shop-db-1"),
        `${POSTGRES_IMAGE}\n`,
      );
      for (const verb of ["up -d", "up -d", "up db", "up -d files", "run -T web true"]) {
        await isRefused(h1, `docker compose ${verb}`);
      }
      await isRefused(h1, "docker compose down --remove-orphans; docker compose up -d");
      await sh("docker compose down");
    });

    await t.step("both names find the container through fleet's socket", async () => {
      assert.equal(await server.lab.docker("h1", "exec", "my-files", "echo", "here"), "here\n");
      const task = `shop_files.1.${(await server.lab.tasks("shop_files"))[0]!.ID}`;
      assert.equal(await server.lab.docker("h1", "exec", task, "echo", "here"), "here\n");
      assert.equal(
        await server.lab.docker("h1", "ps", "-f", "name=shop_files", "--format", "{{.Names}}"),
        "my-files\n",
      );
    });

    await t.step(
      "the names are held again after a rename, a new container and a prune",
      async () => {
        for (
          const removal of [
            "docker rename shop-db-1 mine",
            "fleet compose up -d --force-recreate db",
            "docker system prune -f",
          ]
        ) {
          await sh(removal);
          await holds(h1, "shop-db-1");
          await isRefused(h1, "docker compose up -d db");
        }
      },
    );

    await t.step("a copy that gets past the names is removed, and people hear why", async () => {
      await rows.outlive("docker compose run -d db", "shop");
      await rows.outlive("docker compose -p other up -d db", "other");
      await rows.outlive("docker compose --compatibility up -d db", "shop");
      await until("doctor and the card name it", async () => {
        const { Problems } = await server.lab.get<ProblemList>("h1", "/fleet/problems");
        return Problems.some(({ Kind, Subject }) =>
          Kind === "compose-copy" && Subject === "shop_db"
        );
      }, SLOW_MS);
      await until("the history has it", async () => {
        const all = await server.lab.get<HistoryEntry[]>("h1", "/fleet/history?app=shop");
        return all.some(({ Sentence }) => /^a second copy of shop_db was stopped/.test(Sentence));
      });
      assert.match((await h1.try("fleet doctor")).stdout, /Docker Compose's container/);
    });

    await t.step("backups, shells and other apps on the same folders keep running", async () => {
      const folder = `${PROJECTS}/neighbour`;
      const dump = {
        ...database(`${cwd}/db`),
        init: true,
        stop_signal: "SIGKILL",
        command: ["sleep", "9999"],
      };
      const files = idleService(`${cwd}/media:/media`);
      await h1.writeProject(folder, { services: { db: dump, files } });
      await h1.sh("docker compose up -d", { cwd: folder });
      await sh("docker compose run -d --name shell db sleep 9999");
      // The node has looked at all of them when it has removed a later copy.
      await sh("docker compose -p other create db || true");
      const others = () => sh("docker ps -aq -f name=other-db");
      await until("the copy is gone", async () => await others() === "");
      assert.deepEqual(
        words(await sh("docker ps -f label=com.docker.compose.oneoff --format {{.Names}}")),
        ["neighbour-db-1", "neighbour-files-1", "shell"],
      );
      await sh("docker rm -f shell neighbour-db-1 neighbour-files-1");
    });

    await t.step(
      "a copy that has recovered the files while the agent was off loses no row",
      async () => {
        await rows.add();
        const before = await rows.startedAt();
        await h1.labHost.stop("agent");
        await sh("docker rename shop-db-1 aside; docker compose up -d db");
        const isReady = async () => /ready to accept/.test(await sh("docker logs shop-db-1 2>&1"));
        await until("the copy serves", isReady, SLOW_MS);
        // This row overwrites the checkpoint that the control file now names.
        assert.ok(await rows.add());
        await h1.labHost.startAgent();
        await holds(h1, "shop-db-1");
        await rows.restarts(before);
        await rows.surviveCrash();
      },
    );

    await t.step("it holds on a worker without its manager, also after a reboot", async () => {
      const placement = { constraints: ["node.hostname==h2"] };
      const db = { ...database("rows"), deploy: { placement } };
      const far = new Rows(h2, "far_db");
      const project = { services: { db }, volumes: { rows: {} } };
      await h1.writeProject(`${PROJECTS}/second`, project);
      await h2.writeProject(cwd, project);
      // Two imports would give two different images.
      const toH2 = `docker -H unix://${h2.labHost.layout.engineSocket} load`;
      await h1.sh(`docker save ${POSTGRES_IMAGE} | ${toH2}`);
      await h2.sh(initdb("far_rows"));
      await h1.sh("fleet up -p far", { cwd: `${PROJECTS}/second` });
      await until("the database takes a row", () => far.add(), SLOW_MS);
      await h1.labHost.stop("agent");
      await reboot(h2);
      await isRefused(h2, "docker compose -p far up -d");
      await until("the database takes a row", () => far.add(), SLOW_MS);
      await h2.sh("docker system prune -af");
      await holds(h2, "far-db-1");
      await isRefused(h2, "docker compose -p far up -d");
      await far.outlive("docker compose -p far run -d db", "far");
      await h1.labHost.startAgent();
    });

    await t.step("eject, down and leave free the names", async () => {
      await until("both nodes are ready", async () => {
        const { stdout } = await h1.try("fleet node ls --format {{.Status}}");
        return words(stdout).join() === "Ready,Ready";
      }, SLOW_MS);
      await sh("fleet eject --yes");
      assert.deepEqual(await held(h1), []);
      assert.deepEqual(words(await sh("docker compose ps --services")), ["db", "files", "web"]);
      await sh("fleet up --yes");
      await holds(h1, "shop-db-1");
      await rows.surviveCrash();
      await sh("fleet compose stop");
      await isRefused(h1, "docker compose up -d");
      await sh("fleet compose down");
      assert.deepEqual(await held(h1), []);
      await sh("docker compose up -d db");
      await h2.sh("fleet leave --force");
      assert.deepEqual(await held(h2), []);
    });
  });
});
