/** An app keeps its own volumes through pushes, further replicas, a move and a failover. */
import assert from "node:assert/strict";
import { GitServer } from "../../support/repos/git_server.ts";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";

const IDLE = 'pull_policy: never, init: true, restart: always, command: [sleep, "9999"]';
const ON_H2 = "deploy: {placement: {constraints: [node.hostname == h2]}}";
/** The image declares `VOLUME /v`. */
const withImageVolume = (version: number, keys = ""): string =>
  `services: {db: {image: "vol:1", ${IDLE}, environment: {VERSION: "${version}"}, ${keys}}}`;
const SHOP = `services: {web: {image: "busybox:latest", ${IDLE}, volumes: ["rows:/d", /own]}}
volumes: {rows: {name: fixed}}`;

Deno.test("an app keeps its own volumes", async (t) => {
  await withFleetLab("kept-volumes", 2, async (lab) => {
    await lab.form({ managers: 1 });
    const sh = async (line: string, host = "h1"): Promise<string> => {
      const { code, stdout, stderr } = await lab.host(host).exec(["sh", "-c", line], {
        timeoutMs: 120_000,
      });
      assert.equal(code, 0, `${line}: ${stdout}${stderr}`);
      return stdout;
    };
    const inside = (slot: string, line: string) => sh(`fleet exec ${slot} -- sh -c '${line}'`);
    const inGlobal = (line: string) =>
      sh(`docker exec $(docker ps -qf name=all.db) sh -c '${line}'`);
    const server = await GitServer.start(lab.host("h1").address, async (command) => {
      const { code, stderr } = await lab.host("h1").exec(command, { timeoutMs: 60_000 });
      assert.equal(code, 0, stderr);
    });
    const { folder } = server;
    const startOfOlder = () =>
      sh("docker inspect -f '{{.Id}} {{.State.StartedAt}}' $(docker ps -qf name=older_db)", "h2");
    let olderStart = "";
    try {
      await t.step("a push keeps an image's volume, also one from Swarm's rules", async () => {
        for (const host of ["h1", "h2"]) {
          await sh("docker create --name from busybox:latest true", host);
          await sh("docker commit --change 'VOLUME /v' from vol:1", host);
        }
        await Deno.writeTextFile(`${folder}/old.yaml`, withImageVolume(1, ON_H2));
        await Deno.writeTextFile(`${folder}/token`, server.token);
        await sh(`fleet stack deploy -c ${folder}/old.yaml old`);
        await inside("old_db.1", "echo old >/v/rows");
        // 0.7.0 has left an app from Git like this. A later step checks it.
        await sh(`fleet stack deploy -c ${folder}/old.yaml older`);
        await inside("older_db.1", "echo older >/v/rows");
        olderStart = await startOfOlder();
        await sh("fleet service update --label-add io.fleet.repo=gone older_db");
        const [TWO, ALL] = ["deploy: {replicas: 2}", "deploy: {mode: global}"];
        for (const [name, keys] of Object.entries({ two: TWO, all: ALL })) {
          await Deno.writeTextFile(`${folder}/${name}.yaml`, withImageVolume(1, keys));
          await sh(`fleet stack deploy -c ${folder}/${name}.yaml ${name}`);
        }
        for (const slot of [1, 2]) await inside(`two_db.${slot}`, `echo ${slot} >/v/rows`);
        await inGlobal("echo all >/v/rows");
        const push = (version: number) =>
          server.push({
            "old/compose.yaml": withImageVolume(version, ON_H2),
            "new/compose.yaml": withImageVolume(version),
            "two/compose.yaml": withImageVolume(version, TWO),
            "all/compose.yaml": withImageVolume(version, ALL),
          });
        await push(2);
        await sh(`fleet repo add --token-file ${folder}/token ${server.http}`);
        await inside("new_db.1", "echo new >/v/rows");
        await push(3);
        await sh("fleet repo sync home");
        assert.equal(await inside("new_db.1", "echo $VERSION $(cat /v/rows)"), "3 new\n");
        assert.equal(await inside("old_db.1", "echo $VERSION $(cat /v/rows)"), "3 old\n");
        for (const slot of [1, 2]) {
          const seen = await inside(`two_db.${slot}`, "echo $VERSION $(cat /v/rows)");
          assert.equal(seen, `3 ${slot}\n`);
        }
        assert.equal(await inGlobal("echo $VERSION $(cat /v/rows)"), "3 all\n");
        await sh("fleet down -p old");
        await sh("docker container prune -f; docker volume prune -f", "h2");
        await sh("fleet repo sync home");
        assert.equal(await inside("old_db.1", "echo $VERSION $(cat /v/rows)"), "3 old\n");
        await sh("fleet repo rm home; fleet stack rm --yes old new two all");
      });

      await t.step("an app from Git keeps its volume without a commit or a restart", async () => {
        const isKept = async () => /[0-9a-f]{64} +h2 .*older_db/.test(await sh("fleet volume ls"));
        await until("the volume is the app's data", isKept, 90_000, 1_000);
        assert.equal(await startOfOlder(), olderStart);
        // The first container's removal would take an anonymous volume along.
        await sh("fleet service scale older_db=0");
        const isGone = async () => await sh("docker ps -aqf name=older_db", "h2") === "";
        await until("its container is gone", isGone);
        await sh("docker volume prune -f", "h2");
        await sh("fleet service scale older_db=1");
        assert.equal(await inside("older_db.1", "cat /v/rows"), "older\n");
        await sh("fleet stack rm --yes older");
      });

      const checkReplicas = async (): Promise<void> => {
        assert.equal(await inside("shop_web.1", "cat /d/rows /own/rows"), "both\nfirst\n");
        assert.equal(await inside("shop_web.2", "cat /d/rows /own/rows"), "both\nsecond\n");
      };

      await t.step("a second replica shares the named volume, and no anonymous one", async () => {
        await Deno.mkdir(`${folder}/shop`);
        await Deno.writeTextFile(`${folder}/shop/compose.yaml`, SHOP);
        await sh(`cd ${folder}/shop; fleet up`);
        await inside("shop_web.1", "echo both >/d/rows; echo first >/own/rows");
        await sh(`cd ${folder}/shop; fleet up --scale web=2`);
        await inside("shop_web.2", "echo second >>/own/rows");
        await checkReplicas();
      });

      await t.step("a copy of the project does not get the volume", async () => {
        const said = await sh(`cd ${folder}; cp -r shop copy; cd copy; ! fleet up 2>&1`);
        assert.match(said, /the stack shop has the volume fixed/);
      });

      await t.step("the replicas move and fail over together", async () => {
        await sh("fleet stack move shop h2");
        await lab.converged("shop_web", 2);
        await checkReplicas();
        await sh("fleet stack standby shop");
        await lab.host("h2").crash();
        await until("h2 is down", async () => /h2 +Down/.test(await sh("fleet node ls")), 60_000);
        await sh("fleet stack failover --yes shop");
        await lab.converged("shop_web", 2);
        await checkReplicas();
      });
    } finally {
      await server.close();
    }
  });
});
