/** The machine with an app and its folder dies, and the other one takes both over. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { powerOn } from "../support/home_server/events.ts";
import { HOME } from "../support/home_server/folders.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { idleService } from "../support/home_server/images.ts";

const cwd = `${HOME}/shop`;
/** Each start leaves a line, so the data shows which machine has run on it. */
const STARTS = ["sh", "-c", "echo start >>/data/starts; exec sleep 100000"];
const SHOP = {
  services: {
    db: { ...idleService("./data:/data", "files:/files"), command: STARTS },
    web: { ...idleService("./html:/html:ro"), environment: { WORD: "$WORD" }, secrets: ["key"] },
  },
  volumes: { files: {} },
  secrets: { key: { file: "key" } },
};

const say = (host: HomeHost, script: string) => host.sh(`exec 2>&1 </dev/null\n${script}`);
/** Without standard error, on which the command says that it waits for a copy. */
const exec = (host: HomeHost, words: string) => host.sh(`fleet exec ${words} </dev/null`);
const containers = (host: HomeHost) => host.sh("docker ps -q --filter name=shop | sort");

/** Deploys the shop on h1, and returns once another node has a copy of its rows. */
async function deployShop(h1: HomeHost, copying = "fleet stack standby shop"): Promise<void> {
  await h1.writeProject(cwd, SHOP);
  await h1.sh(
    `mkdir html data; echo first >html/index; echo hush >key; echo WORD=one >.env; echo row >data/rows
    fleet up; ${copying}`,
    { cwd },
  );
}

async function untilManagers(host: HomeHost, count: number): Promise<void> {
  const hasThem = async () =>
    (await host.try("fleet info")).stdout.includes(`${count} managers, ${count} reachable`);
  await until(`${count} managers`, hasThem, 90_000, 1_000);
}

Deno.test("of two managers, the survivor takes an app and its project over", (t) =>
  withHomeServer("two-managers", { hosts: 2 }, async (server) => {
    await server.form({ managers: 2 });
    const h1 = server.host("h1");
    const h2 = server.host("h2");
    await untilManagers(h1, 2);
    await deployShop(h1);
    assert.match((await h2.try("fleet stack failover -y shop")).stderr, /does not count as lost/);
    await h1.labHost.crash();

    await t.step("a checkout needs no leader", async () => {
      const said = await say(
        h2,
        `cd ${HOME}; fleet stack checkout shop copy; cat copy/.env copy/key`,
      );
      assert.match(said, /\.\/data is the app's data.*WORD=one.*hush/s);
    });

    await t.step("one command takes the app over", async () => {
      assert.match((await h2.try("fleet stack failover shop")).stderr, /add --yes/);
      const said = await say(h2, "fleet stack failover --yes --all");
      assert.match(said, /shop starts on h2 from the copy of .*h2 continues as the only manager/s);
      assert.match(said, /Running again: shop_db, shop_web/);
      assert.equal(await exec(h2, "shop_db cat /data/rows"), "row\n");
    });

    await t.step("up in the checkout changes nothing, and deploys edits", async () => {
      const before = await containers(h2);
      const said = await say(h2, `cd ${HOME}/copy; fleet up`);
      assert.match(said, /Stack shop is unchanged|shop_db is unchanged.*shop_web is unchanged/s);
      assert.equal(await containers(h2), before);
      await say(h2, `cd ${HOME}/copy; echo second >html/index; fleet up`);
      assert.equal(await exec(h2, "shop_web cat /html/index"), "second\n");
      await exec(h2, "shop_db sh -c 'echo newer >>/data/rows'");
    });

    await t.step("the dead manager returns, and starts nothing on its old data", async () => {
      // A person may follow the advice before the machine is back.
      await say(h2, "fleet node promote h1");
      await powerOn(h1);
      await untilManagers(h1, 2);
      assert.equal(await h1.read(`${cwd}/data/starts`), "start\n");
      assert.match(
        await say(h1, `cd ${cwd}; fleet up --dry-run`),
        /would undo version 2, which .* from \S+\/copy: they lack its changes of html\/index/,
      );
    });

    await t.step("the app goes home with its newer data", async () => {
      await say(h1, "fleet stack home");
      assert.equal(await h1.read(`${cwd}/data/rows`), "row\nnewer\n");
    });

    await t.step("its own folder gets the newer files, which are mounted in place", async () => {
      const said = await say(h1, `cd ${cwd}; fleet stack checkout --yes shop .; fleet up`);
      assert.match(said, /replaces html\/index/);
      assert.doesNotMatch(said, /would undo/);
      assert.equal(await exec(h1, "shop_web cat /html/index"), "second\n");
      await say(h1, `echo third >${cwd}/html/index`);
      assert.equal(await exec(h1, "shop_web cat /html/index"), "third\n");
    });
  }));

Deno.test("of three machines, a person takes over an app whose volumes have copies", () =>
  withHomeServer("three-machines", { hosts: 3 }, async (server) => {
    await server.form({ managers: 3 });
    const h1 = server.host("h1");
    const h2 = server.host("h2");
    await untilManagers(h1, 3);
    await deployShop(h1, "fleet volume update --copies 2 --failover 0 shop_files");
    const hasCopy = async () =>
      (await say(h1, "fleet volume inspect shop_files")).includes('"Bytes"');
    await until("the data has a copy", hasCopy, 60_000, 1_000);
    await h1.labHost.crash();
    const namesCommand = async () =>
      (await h2.try("fleet doctor --quiet")).stdout.includes("fleet stack failover shop");
    await until("doctor names the command", namesCommand, 90_000, 1_000);
    assert.match(await say(h2, "fleet stack failover -y shop"), /Running again: shop_db, shop_web/);
    assert.equal(await exec(h2, "shop_db cat /data/rows"), "row\n");
  }));

Deno.test("after the loss of the only manager, a new one uses the worker's copy", () =>
  withHomeServer("only-manager", { hosts: 3 }, async (server) => {
    await server.form();
    const h1 = server.host("h1");
    const h2 = server.host("h2");
    const spare = server.host("h3");
    await spare.sh("fleet leave --force");
    await h1.sh("fleet node rm --force --yes h3");
    await deployShop(h1);
    const folder = h1.labHost.layout.folder;
    const state = `--passphrase-file ${folder}/pass ${folder}/state`;
    await h1.sh(`echo a-long-password >${folder}/pass; fleet backup ${state}`);
    // The copy with this row is newer than the saved state.
    await h1.sh(`echo newer >>${cwd}/data/rows`);
    const writtenMs = Date.now();
    const hasNewCopy = async () => {
      const { CopiedAt } = await server.lab.get<{ CopiedAt: string }>(
        "h1",
        "/fleet/stacks/shop/standby",
      );
      return Date.parse(CopiedAt) > writtenMs + 1_000;
    };
    await until("the row is copied", hasNewCopy, 120_000, 1_000);
    await h1.labHost.crash();

    const { stderr } = await h2.try("fleet stack failover shop");
    assert.match(stderr, /fleet restore --state-only.*fleet address --manager/s);
    await spare.sh(`fleet restore --yes ${state}`);
    await h2.sh(`fleet address --manager ${server.lab.lab.publicAddress("h3")}`);
    const isPossible = async () =>
      (await spare.try("fleet stack failover --dry-run shop")).code === 0;
    await until("the copy is usable", isPossible, 60_000, 1_000);
    assert.match(await say(spare, "fleet stack failover -y --all"), /Running again: shop_db/);
    assert.equal(await exec(spare, "shop_db cat /data/rows"), "row\nnewer\n");
  }));

Deno.test("two managers that have both continued alone report that", () =>
  withHomeServer("both-alone", { hosts: 2 }, async (server) => {
    await server.form({ managers: 2 });
    await untilManagers(server.host("h1"), 2);
    for (const host of server.hosts) await host.labHost.stop("agent");
    for (const host of server.hosts) {
      await host.labHost.startAgent();
      await host.sh("fleet init --force-new-cluster --yes");
      await host.labHost.stop("agent");
    }
    for (const host of server.hosts) await host.labHost.startAgent();
    for (const host of server.hosts) {
      const reportsIt = async () =>
        (await host.try("fleet doctor --quiet")).stdout.includes("runs a second cluster");
      await until("doctor names the second cluster", reportsIt, 60_000, 1_000);
    }
  }));

Deno.test("a checkout beside the living project keeps its containers and its built image", () =>
  withHomeServer("checkout", {}, async (server) => {
    await server.form();
    const h1 = server.host("h1");
    const { image: _, ...built } = SHOP.services.web as { image?: string };
    const services = { ...SHOP.services, web: { ...built, build: "." } };
    await h1.writeProject(cwd, { ...SHOP, services });
    await h1.sh(
      `mkdir html; echo first >html/index; echo hush >key; echo WORD=one >.env
      printf 'FROM busybox:latest\\nCOPY key /built\\n' >Dockerfile; fleet up`,
      { cwd },
    );
    const before = await containers(h1);
    const said = await say(h1, `cd ${HOME}; fleet stack checkout shop copy; cd copy; fleet up`);
    assert.match(said, /lacks the build sources of shop_web.* shop(_web)? is unchanged/s);
    assert.equal(await containers(h1), before);
    await say(h1, `cd ${HOME}/copy; sed -i s/one/two/ .env; fleet up`);
    assert.equal(
      await exec(h1, "shop_web sh -c 'echo $WORD; cat /built'"),
      "two\nhush\n",
    );
    await say(h1, `cd ${HOME}/copy; fleet down; fleet up`);
    assert.equal(await h1.read(`${cwd}/data/starts`), "start\nstart\n");
  }));
