/** What apps take along when they leave h1, and what stays safe there. */
import assert from "node:assert/strict";
import type { ProblemList } from "@/src/model/problem.ts";
import { until } from "../../support/until.ts";
import { powerOn } from "../support/home_server/events.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

const SITE = { cwd: `${PROJECTS}/site` };
const ALBUM = { cwd: `${PROJECTS}/album` };
const SHOP = { cwd: `${PROJECTS}/shop` };
const FILM = "head -c 5000000 /dev/urandom >conf/film";
const OUTGROWN = /would get an older \S+conf, because it has more than 4 MiB/;
const MARK = "may have writes that exist nowhere else";

Deno.test("apps leave their home", async (t) => {
  await withHomeServer("leaving", { hosts: 3 }, async (server) => {
    await server.form({ managers: 3 });
    const h1 = server.host("h1");
    const h2 = server.host("h2");

    /** The machine of the app's container, and the output of a command in it. */
    const inside = async (app: string, line: string): Promise<string> => {
      for (const name of ["h2", "h3", "h1"]) {
        const host = server.host(name);
        const id = (await host.sh(`docker ps -qf label=com.docker.compose.project=${app}`)).trim();
        if (id) return `${name} ${(await host.sh(`docker exec ${id} sh -c '${line}'`)).trim()}`;
      }
      return "";
    };
    const untilSeen = (app: string, line: string, expected: RegExp) =>
      until(
        `${app} shows ${expected}`,
        async () => expected.test(await inside(app, line).catch(() => "")),
        150_000,
      );
    const problems = async (kind: string): Promise<string> => {
      const { Problems } = await server.lab.get<ProblemList>("h2", "/fleet/problems");
      return Problems.filter(({ Kind }) => Kind === kind)
        .map(({ Subject, Sentence, WayOut }) => `${Subject}: ${Sentence}: ${WayOut}\n`).join("");
    };
    const refusal = (line: string) => h1.sh(`! ${line} 2>&1`);

    await h1.writeProject(SITE.cwd, { services: { web: idleService("./conf:/conf:ro") } });
    await h1.writeProject(ALBUM.cwd, {
      services: { web: idleService("./conf:/conf:ro", "./photos:/photos") },
    });
    await h1.sh("mkdir conf; echo deployed >conf/a; fleet up -d", SITE);
    await h1.sh("mkdir conf photos; echo deployed | tee conf/a >photos/old; fleet up -d", ALBUM);

    await t.step("a move is refused while a mount is too large to travel", async () => {
      for (const project of [SITE, ALBUM]) await h1.sh(FILM, project);
      assert.match(await refusal("fleet stack move site h2"), OUTGROWN);
      assert.match(await refusal(`fleet volume move ${ALBUM.cwd}/photos h2`), OUTGROWN);
      assert.equal(await inside("album", "cat /photos/old"), "h1 deployed");
      for (const project of [SITE, ALBUM]) await h1.sh("rm conf/film", project);
    });

    await t.step("a move takes the edits of that moment along", async () => {
      await h1.sh("echo moved >conf/a; fleet stack move site h2", SITE);
      await untilSeen("site", "cat /conf/a", /^h2/);
      assert.equal(await inside("site", "cat /conf/a"), "h2 moved");
      await h1.sh("fleet stack move site h1");
    });

    await t.step("a drain takes them along too, and starts no app on older files", async () => {
      await h1.sh(`echo drained >conf/a; ${FILM}`, SITE);
      await h1.sh("echo drained >conf/a", ALBUM);
      assert.match(await refusal("fleet node drain --move-volumes --wait h1"), OUTGROWN);
      await untilSeen("album", "cat /conf/a", /^h[23]/);
      assert.match(await inside("album", "cat /conf/a"), /^h[23] drained$/);
      assert.equal(await inside("site", "cat /conf/a"), "");
      await h1.sh("rm conf/film", SITE);
      await untilSeen("site", "cat /conf/a", /^h[23] drained$/);
    });

    await t.step("a photo at home keeps the app away, until a command sets it aside", async () => {
      await until("the folder is empty", async () => await h1.sh("ls photos", ALBUM) === "");
      await h1.sh("echo new >photos/new; fleet node update --availability active h1", ALBUM);
      await until("the problem", async () => await problems("app-move") !== "", 150_000);
      assert.match(
        await problems("app-move"),
        /^stack album: .* h1 has files in \S+photos that may exist nowhere else.*stack move album h1\n$/,
      );
      assert.equal(await h1.sh("ls photos", ALBUM), "new\n");
      assert.match(await h1.sh("fleet stack home album 2>&1"), /the move sets them aside/);
      assert.equal(await inside("album", "ls /photos"), "h1 old");
      await refusal("fleet volume prune");
      await h1.sh("fleet volume prune --yes");
      assert.match(await h1.sh("fleet volume ls"), new RegExp(`photos@.* h1 .*${MARK}`));
    });

    await t.step("an emptied cache fails over, and its last good copy comes back", async () => {
      await h1.writeProject(SHOP.cwd, {
        services: { web: idleService("rows:/rows", "cache:/cache") },
        volumes: { rows: {}, cache: {} },
      });
      await h1.sh("fleet up -d", SHOP);
      await inside("shop", "echo row >/rows/a; head -c 3000000 /dev/urandom >/cache/page");
      await h1.sh("fleet stack standby --every 10s --failover 30s shop");
      await inside("shop", "rm /cache/page");
      await until("the loss", async () => await problems("copy-loss") !== "", 90_000);
      const problem = await problems("copy-loss");
      await h1.labHost.crash();
      await untilSeen("shop", "cat /rows/a; ls /cache", /^h[23] row$/);
      assert.equal(await problems("copy-loss"), problem);
      const [, restore] = /bring it back with (.*), or accept/.exec(problem)!;
      await h2.sh(`${restore} --yes`);
      await untilSeen("shop", "cat /rows/a; ls /cache", /^h[23] row\npage$/);
      await until("the problem ends", async () => await problems("copy-loss") === "");
    });

    await t.step("no general prune deletes what the failover has left behind", async () => {
      await powerOn(h1);
      const isMarked = async () =>
        new RegExp(`shop_rows@\\S+ +h1 .*left behind.*${MARK}`).test(
          await h2.sh("fleet volume ls 2>&1"),
        );
      await until("the mark", isMarked, 60_000);
      const onFleet = `docker -H unix://${h1.labHost.layout.fleetSocket}`;
      await h1.sh(`docker container prune -f; docker volume create spare
        DOCKER_API_VERSION=1.41 ${onFleet} volume prune -f; fleet volume prune --yes`);
      // The empty cache has no write to lose, so it may go.
      assert.equal(await h1.sh("docker volume ls -q | grep -vx shop_cache"), "shop_rows\n");
    });

    await t.step("the writes that were left behind can be saved, and brought back", async () => {
      const [id] = /shop_rows@\S+(?= +h1 .*left behind)/.exec(await h2.sh("fleet volume ls"))!;
      const rows = await h1.sh("docker volume inspect -f '{{.Mountpoint}}' shop_rows");
      // This stands for a write after the last copy, which the test cannot time.
      await h1.sh(`echo late >${rows.trim()}/late`);
      const out = `${PROJECTS}/rescued`;
      assert.match(await h2.sh(`fleet volume restore --to ${out} ${id}`), /^Saved .*: 2 files\n$/);
      assert.equal(await h2.sh(`cat ${out}/shop_rows/late`), "late\n");
      await inside("shop", "echo newer >/rows/newer");
      await h2.sh(`fleet volume restore --yes ${id}`);
      assert.match(await inside("shop", "ls /rows"), /^h[23] a\nlate$/);
      const listed = await h2.sh("fleet volume ls");
      const newer = listed.match(/shop_rows@\S+ +h[23](?= .*took its place)/g)!.at(-1)!;
      const [newerId, node] = newer.split(/ +/);
      await h2.sh(`fleet volume restore --to ${out}2 --node ${node} ${newerId}`);
      assert.equal(await h2.sh(`cat ${out}2/shop_rows/newer`), "newer\n");
    });
  });
});
