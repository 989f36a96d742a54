/** A backup that ends with 0 brings the whole app back, and one that cannot says so. */
import assert from "node:assert/strict";
import { quickRepository } from "../../support/quick_repository.ts";
import { until } from "../../support/until.ts";
import { HOME } from "../support/home_server/folders.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

const PASSWORD = "a-long-password";
const PAGES = Array.from({ length: 110 }, (_, i) => `./pages/${i}:/pages/${i}`);

/** A shell in one folder of a host. It returns what the person would read. */
function shellIn(host: HomeHost, cwd: string) {
  const run = async (script: string, expected = 0): Promise<string> => {
    const { code, stdout } = await host.try(`exec 2>&1\n${script}`, { cwd, timeoutMs: 400_000 });
    assert.equal(code, expected, `${script}\n${stdout}`);
    return stdout;
  };
  const inApp = (script: string) => run(`fleet exec app sh -c '${script}' </dev/null`);
  return { run, inApp, cwd };
}

Deno.test("apps come back whole", (t) =>
  withHomeServer("home-whole", { hosts: 2 }, async (server) => {
    await server.form({ managers: 1 });
    const [h1, h2] = [server.host("h1"), server.host("h2")];
    const repository = `${h1.labHost.layout.folder}/repository`;
    const access = `--password-file ${HOME}/password ${repository}`;
    await quickRepository(repository, PASSWORD);
    await h1.sh(`echo ${PASSWORD} >${HOME}/password; fleet volume repository ${access}`);
    const project = async (name: string, file: object) => {
      await h1.writeProject(`${HOME}/${name}`, { name, ...file });
      return shellIn(h1, `${HOME}/${name}`);
    };

    const first = await project("shop", {
      services: {
        app: idleService("./data:/data", "./conf:/conf:ro", "./site:/site:ro"),
        built: { ...idleService(), image: undefined, build: "./built" },
        tool: { ...idleService("./dumps:/dumps", "rows:/rows"), profiles: ["tools"] },
      },
      volumes: { rows: {} },
    });
    const shop = shellIn(h1, `${HOME}/moved`);
    const write = (text: string) => `for d in data conf site dumps; do echo ${text} >$d/f; done`;
    const read = async () =>
      (await shop.inApp("cat /data/f /conf/f /site/f")).split("\n").join(" ");

    await t.step("a restore and its undo use the folders of a project that has moved", async () => {
      await first.run(`mkdir data conf site.prod dumps built; ln -s site.prod site; ${write("1")}
        echo FROM busybox:latest >built/Dockerfile
        docker run --rm --network none -v shop_rows:/r busybox:latest sh -c 'echo 1 >/r/f'
        fleet up`);
      const hasRows = async () => (await h1.sh("fleet stack backup shop")).includes("shop_rows");
      await until("the profile's volume is saved", hasRows, 120_000, 5_000);
      await first.run(`fleet down; mv ${first.cwd} ${shop.cwd}`);
      await shop.run(`${write("2")}; fleet up; fleet stack restore --yes shop; test ! -e ../shop`);
      assert.equal(await read(), "1 1 1 ");
      const [aside] = /\S+\/moved\/data@\S+/.exec(await shop.run("fleet volume ls"))!;
      await shop.run(`fleet volume restore --yes ${aside}`);
      assert.equal(await read(), "2 2 2 ");
      assert.match(await shop.run("fleet up"), / shop(_app)? is unchanged/);
      await shop.run(`mv data/f data/g; fleet stack backup shop
        fleet stack restore --yes --path ./data/f shop; test "$(cat data/f)" = 1
        ${write("1")}; fleet stack backup shop; ${write("2")}`);
    });

    await t.step(
      "a mount that is a link to other files now stays, and the exit code is 1",
      async () => {
        await shop.run(
          "mkdir ../other; echo own >../other/f; mv conf conf.old; ln -s ../other conf",
        );
        const said = await shop.run("fleet stack restore --yes shop", 1);
        assert.match(said, /a link leads from there[^]*not restored: \S+conf/);
        assert.equal(await shop.run("cat ../other/f data/f"), "own\n1\n");
        await shop.run("rm conf; mv conf.old conf; fleet up; fleet stack backup shop");
      },
    );

    await t.step(
      "a recovery with many paths, moved projects, a newer edit and no sources",
      async () => {
        const wiki = await project("wiki", { services: { app: idleService(...PAGES) } });
        await wiki.run(`for i in $(seq 0 109); do mkdir -p pages/$i; echo $i >pages/$i/f; done
        fleet up; fleet stack backup wiki`);
        const blog = await project("blog", { services: { app: idleService("./posts:/posts") } });
        await blog.run(
          "mkdir posts; echo post >posts/f; fleet up; fleet stack backup blog; fleet down",
        );
        await h1.sh(`mv ${blog.cwd} ${blog.cwd}2`);
        const movedBlog = shellIn(h1, `${blog.cwd}2`);
        await movedBlog.run("fleet up; fleet stack backup wiki");
        await h1.sh(`fleet leave --force
        docker ps -aq | xargs -r docker rm -f; docker volume rm shop_rows; rm -r ${wiki.cwd} ${movedBlog.cwd}`);
        await shop.run("rm -r data dumps built site site.prod; echo newer >conf/f");
        const said = await shop.run(`fleet restore --yes ${access}`);
        assert.match(said, /conf has newer files than its backup/);
        assert.doesNotMatch(said, /no backup of|different moments/);
        await shop.run("test ! -e ../shop; test ! -e ../blog; fleet up");
        assert.match(await movedBlog.run("cat posts/f; fleet up"), /^post\n/);
        assert.equal(await read(), "1 newer 1 ");
        await shop.run("fleet up --profile tools");
        assert.equal(await shop.run("fleet exec tool cat /dumps/f /rows/f </dev/null"), "1\n1\n");
        await wiki.run("fleet up");
        assert.equal(await wiki.inApp("cat /pages/*/f | wc -l"), "110\n");
      },
    );

    await t.step("each machine's folder of a global service", async () => {
      const [join] = /fleet join .*/.exec(await h1.sh("fleet join-token worker"))!;
      await h2.sh(`fleet leave --force; ${join}`);
      const app = { ...idleService("/srv/spool:/spool"), deploy: { mode: "global" } };
      const { run } = await project("agents", { services: { app } });
      for (const host of [h1, h2]) {
        await host.sh(`mkdir /srv/spool; echo ${host.name} >/srv/spool/f`);
      }
      await run("fleet up; fleet stack backup agents");
      for (const host of [h1, h2]) await host.sh("echo damaged >/srv/spool/f");
      await run("fleet stack restore --yes agents");
      for (const host of [h1, h2]) assert.equal(await host.read("/srv/spool/f"), `${host.name}\n`);
      await run("fleet down");
    });

    await t.step("2 GiB of data, and a sparse file", async () => {
      const { run } = await project("large", { services: { app: idleService("./data:/data") } });
      await run(`mkdir data; for i in 1 2 3 4; do head -c 512M /dev/urandom >data/$i; done
        truncate -s 3G data/sparse; echo end >>data/sparse; cksum data/* >sums
        fleet up; fleet stack backup large; rm data/[12] data/sparse; echo damaged >>data/3
        fleet stack restore --yes large; cksum data/* | diff sums -`);
      assert.ok(Number(await run("du -m data/sparse | cut -f1")) < 20);
      await run("fleet down");
    });

    await t.step("data that no backup can save is missing, also after down", async () => {
      const deploy = { labels: { "fleet.volumes.shared": "/common" } };
      const app = { ...idleService("db:/db", "/srv/common:/common"), deploy };
      const { run, inApp } = await project("notes", { services: { app }, volumes: { db: {} } });
      await run("mkdir /srv/common; fleet up");
      await inApp("echo 1 >/db/rows");
      const lacks = /Backed up notes[^]*cannot save \/srv\/common/;
      assert.match(await run("fleet stack backup notes", 1), lacks);
      await inApp("echo 2 >/db/rows");
      assert.match(await run("fleet down; fleet stack backup notes", 1), lacks);
      await run("fleet stack backup --exclude /srv/common notes; fleet up");
      await inApp("echo 3 >/db/rows");
      const count = async () => (await h1.sh("fleet stack backups -q notes")).split("\n").length;
      const before = await count();
      await run("fleet down; fleet stack backup --schedule '* * * * *' --keep-all notes");
      await until(
        "the app that is down is saved",
        async () => await count() > before,
        150_000,
        3_000,
      );
      await run("fleet stack backup --schedule never notes");
      // A backup is listed before its job has applied the keep rules.
      const isIdle = async () =>
        (await server.lab.get<unknown[]>("h1", "/fleet/jobs")).length === 0;
      await until("the backup has ended", isIdle);
      await run(`docker volume rm notes_db
        fleet stack restore --yes notes; fleet up`);
      assert.equal(await inApp("cat /db/rows"), "3\n");
      await run("fleet down");
    });
  }));
