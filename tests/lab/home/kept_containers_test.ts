/** Under Compose's rules a container lives until a change needs another one. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { reboot } from "../support/home_server/events.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService, loadToolsImage, TOOLS_IMAGE } from "../support/home_server/images.ts";

const cwd = `${PROJECTS}/notes`;
const WAIT_MS = 180_000;

/** Keeps the database open and is killed, so the rows of each run stay in the write-ahead log. */
const WRITER = "echo started; (echo \"insert into rows values ('run');\"; exec sleep 100000) |" +
  " sqlite3 /data/app.db";
const FAILING = [{ command: "false" }];
const PROJECT = {
  services: {
    app: {
      ...idleService("./app.db:/data/app.db", "./app.conf:/etc/app.conf:ro"),
      ...{ image: TOOLS_IMAGE, command: ["sh", "-c", WRITER], secrets: ["token"] },
    },
    web: { ...idleService(), depends_on: ["app"] },
    hooked: { ...idleService(), profiles: ["more"], post_start: FAILING, pre_stop: FAILING },
  },
  secrets: { token: { file: "./token" } },
};

Deno.test("kept containers", async (t) => {
  await withHomeServer("kept-containers", {}, async (server) => {
    await server.form();
    const h1 = server.host("h1");
    const sh = async (script: string) => (await h1.sh(script, { cwd })).trim();
    const ids = () => sh("fleet compose ps -aq");
    const states = () => sh("fleet compose ps -a --format '{{.Service}} {{.State}}'");
    const inApp = (command: string) => sh(`fleet compose exec -T app ${command}`);
    let runs = 0;
    const hasOneMoreRow = async () => {
      runs++;
      const count = "sqlite3 -readonly /data/app.db 'select count(*) from rows'";
      await until(
        `${runs} rows`,
        async () => await inApp(count).catch(() => "") === `${runs}`,
        WAIT_MS,
      );
    };
    const hasRunAgain = async () => {
      await hasOneMoreRow();
      assert.equal(await ids(), first);
    };
    await loadToolsImage(h1);
    await h1.writeProject(cwd, PROJECT);
    await sh(`sqlite3 app.db "pragma journal_mode=wal; create table rows (text)"
      echo one >app.conf; echo one >token; fleet compose create`);
    const first = await ids();

    await t.step("create makes the containers that start runs", async () => {
      assert.equal(await states(), "app created\nweb created");
      await sh("echo copied >note; fleet compose cp note web:/note; fleet compose start");
      await hasRunAgain();
      assert.equal(await sh("fleet compose exec -T web cat /note"), "copied");
    });

    await t.step("ps, logs and cp work on a stopped container", async () => {
      await sh("fleet compose stop");
      assert.equal(await states(), "app exited\nweb exited");
      assert.equal(await ids(), first);
      assert.equal(await sh("fleet compose logs --no-log-prefix app"), "started");
      assert.equal(await sh("fleet compose cp web:/note back; cat back"), "copied");
      assert.equal(await sh("sqlite3 'file:app.db?immutable=1' 'select count(*) from rows'"), "1");
    });

    await t.step("no committed row is lost, and edited files arrive", async () => {
      for (
        const command of ["compose start", "compose restart", "restart -q app", "compose up -d"]
      ) {
        await sh(`echo ${command} | tee app.conf >token; fleet ${command}`);
        await hasRunAgain();
        assert.equal(await inApp("cat /etc/app.conf /run/secrets/token"), `${command}\n${command}`);
      }
    });

    await t.step(
      "a reboot and pruned networks leave the containers stopped and whole",
      async () => {
        await sh("fleet compose kill; docker network prune -f");
        await reboot(h1);
        await until(
          "a manager",
          async () => await states().catch(() => "") === "app exited\nweb exited",
          WAIT_MS,
        );
        await sh("fleet compose cp app:/data/app.db-wal wal; fleet compose up -d");
        await hasRunAgain();
        await sh("fleet compose exec -T web ping -c1 notes-app-1");
      },
    );

    await t.step("a start waits while the data is missing", async () => {
      await sh("fleet compose stop app; mv app.db elsewhere.db");
      assert.notEqual((await h1.try("fleet compose start app", { cwd })).code, 0);
      await sh("mv elsewhere.db app.db");
      await hasRunAgain();
    });

    await t.step("a missing file gives way to its copy, and no row is lost", async () => {
      await sh("fleet compose stop app; mv app.conf elsewhere.conf; fleet compose start app");
      await hasOneMoreRow();
      assert.equal(await inApp("cat /etc/app.conf"), await sh("cat elsewhere.conf"));
      await sh("mv elsewhere.conf app.conf");
    });

    await t.step("failed hooks fail their commands", async () => {
      const { code, stderr } = await h1.try("fleet compose up -d hooked", { cwd });
      assert.equal(code, 1);
      assert.match(stderr, /post_start hook 1 exited with code 1/);
      assert.equal(await states(), "app running\nhooked running\nweb running");
      const stop = await h1.try("fleet compose stop -t 0 hooked", { cwd });
      assert.match(
        `${stop.code} ${stop.stderr}`,
        /^1 .*has stopped, but its pre_stop hook 1 exited/s,
      );
    });

    await t.step("a removed container is made anew, and down leaves none", async () => {
      await sh(
        "fleet compose stop web; docker rm $(fleet compose ps -aq web); fleet compose start web",
      );
      await sh("fleet compose exec -T web test ! -e /note; fleet compose stop; fleet down");
      const left = () => sh("docker ps -aq --filter label=com.docker.swarm.task.id");
      await until("no container", async () => await left() === "", WAIT_MS);
    });

    await t.step(
      "a refused start fails, and down gives the app its time before the database ends",
      async () => {
        const cwd = `${PROJECTS}/shop`;
        const save = "sleep 3; wget -qO /out/saved http://db/hostname; exit";
        const db = { ...idleService(), command: "httpd -f -h /etc", user: "nobody" };
        const app = {
          ...{ ...idleService("./out:/out"), depends_on: ["db"], stop_grace_period: "1s" },
          command: ["sh", "-c", `trap '${save}' TERM; sleep 100000 & wait`],
        };
        await h1.writeProject(cwd, { services: { db: { ...db, stop_signal: "SIGKILL" }, app } });
        await h1.sh(
          `fleet compose up -d
        docker exec -u 0 shop-db-1 sed -i /nobody/d /etc/passwd; fleet compose stop db`,
          { cwd },
        );
        const { code, stderr } = await h1.try("fleet compose start db", { cwd });
        assert.match(`${code} ${stderr}`, /^1 .*shop-db-1 does not start[:;] .*nobody/s);
        await h1.sh(
          "docker rm -f shop-db-1; fleet compose start --wait; fleet down -t 30; test -s out/saved",
          { cwd },
        );
      },
    );

    await t.step(
      "a command that starts an owner returns when its member has followed",
      async () => {
        const cwd = `${PROJECTS}/downloads`;
        const client = { ...idleService(), network_mode: "service:vpn" };
        await h1.writeProject(cwd, { services: { vpn: idleService(), client } });
        const network = (name: string) =>
          `docker exec $(docker ps -qf name=downloads-${name}) readlink /proc/self/ns/net`;
        await h1.sh("fleet compose up -d", { cwd });
        for (const line of ["restart", "up -d --force-recreate", "stop vpn; fleet compose start"]) {
          const script = `fleet compose ${line} vpn; ${network("client")}; ${network("vpn")}`;
          assert.match(await h1.sh(script, { cwd }), /^(net:\S+)\n\1\s*$/, line);
        }
      },
    );
  });
});
