/** Apps leave h1 for a drain and for a power cut, and come home. Each host has its own folders. */
import assert from "node:assert/strict";
import type { ProblemList } from "@/src/model/problem.ts";
import { until } from "../../support/until.ts";
import { powerOn } from "../support/home_server/events.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

const SHOP = `${PROJECTS}/shop`;
const SITE = `${PROJECTS}/site`;
const PARKED = `${PROJECTS}/parked`;

/** Counts on from the last line of its file, and prints each number after it has stored it. */
const COUNT = `n=$$(tail -n 1 /data/rows); while :; do
  n=$$((n + 1)); echo $$n >>/data/rows; echo $$n; sleep 0.1; done`;
const PAGE = {
  ...idleService("./html:/html:ro"),
  command: ["httpd", "-f", "-v", "-h", "/html"],
  ports: ["8080:80"],
};

Deno.test("apps come home", async (t) => {
  await withHomeServer("homecoming", { hosts: 3 }, async (server) => {
    await server.form({ managers: 3 });
    const h1 = server.host("h1");
    const h2 = server.host("h2");
    const h3 = server.host("h3");

    const containersOn = async (host: typeof h1, app: string): Promise<number> => {
      const ids = await host.sh(`docker ps -qf label=com.docker.compose.project=${app}`);
      return ids.match(/\n/g)?.length ?? 0;
    };
    const untilAtHome = (app: string, count: number) =>
      until(`${app} is at home`, async () => {
        const counts = await Promise.all([h1, h2, h3].map((host) => containersOn(host, app)));
        return counts.join() === `${count},0,0`;
      }, 150_000);
    const problems = async (): Promise<string> => {
      const { Problems } = await server.lab.get<ProblemList>("h2", "/fleet/problems");
      return Problems.filter(({ Kind }) => Kind.startsWith("app-"))
        .map(({ Severity, Subject, WayOut }) => `${Severity} ${Subject}: ${WayOut}\n`).join("");
    };
    /** The last number that the counter has stored; fails if one before it is missing. */
    const countAtHome = async (): Promise<number> => {
      const rows = (await h1.read(`${SHOP}/data/rows`)).trim().split("\n").map(Number);
      assert.deepEqual(rows, rows.map((_, i) => i + 1));
      return rows.length;
    };

    const db = { ...idleService("./data:/data"), command: ["sh", "-c", COUNT] };
    await h1.writeProject(SHOP, { services: { db, cache: idleService() } });
    await h1.writeProject(SITE, { services: { web: PAGE } });
    await h1.writeProject(PARKED, { services: { app: idleService() } });
    await h1.sh("mkdir html; echo first >html/index.html; fleet up -d", { cwd: SITE });
    await h1.sh("fleet up -d", { cwd: PARKED });
    await h1.sh("mkdir data; touch data/rows; fleet up -d; fleet stack standby shop", {
      cwd: SHOP,
    });

    let countWhileAway = 0;
    await t.step("a drain moves an app with its last write, and up leaves it there", async () => {
      const countBefore = await countAtHome();
      const said = await h1.sh("fleet node drain --wait h1 2>&1");
      assert.match(said, /shop \(moves to h[23] with all its data[^]*h1 is drained: safe to stop/);
      assert.doesNotMatch(said, /will wait/);
      await h1.sh("fleet up", { cwd: SHOP });
      const last = await h1.sh("fleet compose exec -T db tail -n 1 /data/rows", { cwd: SHOP });
      countWhileAway = Number(last);
      assert(countWhileAway > countBefore, last);
      assert.equal(await containersOn(h1, "shop"), 0);
      await h1.sh("fleet compose stop", { cwd: PARKED });
      assert.match(
        await problems(),
        /^notice stack parked.*\nnotice stack shop.*\nnotice stack site/,
      );
    });

    await t.step("they return to their folders, and a stopped one stays stopped", async () => {
      await h1.sh("fleet node update --availability active h1");
      await untilAtHome("shop", 2);
      await untilAtHome("site", 1);
      assert(await countAtHome() > countWhileAway);
      assert.equal(await problems(), "");
      await h1.sh("echo second >html/index.html", { cwd: SITE });
      assert.equal(
        await h3.sh(`curl -s --retry 5 --retry-all-errors ${h1.address}:8080`),
        "second\n",
      );
      assert((await h1.sh("docker logs site-web-1 2>&1")).includes(h3.address));
      assert.equal(await containersOn(h1, "parked"), 0);
      await h1.sh("fleet compose start", { cwd: PARKED });
      await untilAtHome("parked", 1);
    });

    await t.step("after a failover, the named command brings the app home", async () => {
      await h1.sh("fleet stack standby shop");
      await h1.labHost.crash();
      await until("shop has failed over", async () => {
        return await containersOn(h2, "shop") === 2 || await containersOn(h3, "shop") === 2;
      }, 150_000);
      await powerOn(h1);
      await until("the warning", async () => /warning/.test(await problems()), 60_000);
      assert.match(await problems(), /warning stack shop: fleet stack move shop h1\n/);
      assert.match(await h2.sh("fleet history shop"), /failed over .*: fleet stack move shop h1/);
      await h1.sh("echo only here >data/old; fleet up", { cwd: SHOP });
      assert.equal(await containersOn(h1, "shop"), 0);

      await h1.sh("fleet stack move shop h1");
      await untilAtHome("shop", 2);
      await countAtHome();
      assert.equal(await h1.sh("ls data", { cwd: SHOP }), "rows\n");
      assert.match(await h1.sh("fleet volume ls 2>&1"), /shop\/data@/);
      await untilAtHome("site", 1);
    });
  });
});
