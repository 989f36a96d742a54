/** A project's folders, files and `docker.sock` on two hosts that do not share the project. */
import assert from "node:assert/strict";
import type { ProblemList } from "@/src/model/problem.ts";
import { GitServer } from "../../support/repos/git_server.ts";
import { until } from "../../support/until.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";

const on = (host: string) => ({
  deploy: {
    update_config: { monitor: "1s" },
    placement: { constraints: [`node.hostname==${host}`] },
  },
});
const BASE = { image: "busybox:latest", command: "sleep 9999", stop_signal: "SIGKILL" };
const compose = (services: Record<string, object>, more = {}) =>
  JSON.stringify({
    services: Object.fromEntries(
      Object.entries(services).map(([name, entry]) => [name, { ...BASE, ...entry }]),
    ),
    ...more,
  });

const SHOP = compose({
  db: { volumes: ["./old:/old:z", "./data:/data"] },
  reader: { volumes: ["./data/public:/public:ro", "./media:/media:ro"] },
  web: { volumes: ["./static:/static:ro", "./key:/key:ro", "./app.conf:/app.conf"], ...on("h2") },
  app: { volumes: ["html:/html"] },
  cron: { volumes: ["html:/html"] },
  tool: { use_api_socket: true, read_only: true },
}, { volumes: { html: {} } });

const WIKI = compose({
  app: {
    ...{ init: true, restart: "always", secrets: ["key"], configs: ["page"] },
    volumes: ["conf:ro", "one:ro", "cache", "app.yml", "state.json", "app.db"]
      .map((use) => `./${use.split(":")[0]}:/${use}`),
  },
}, { secrets: { key: { file: "./key" } }, configs: { page: { file: "./page" } } });

Deno.test("the paths of a project", async (t) => {
  await withHomeServer("paths", { hosts: 2 }, async ({ lab }) => {
    const sh = async (host: string, line: string) => {
      const { code, stdout, stderr } = await lab.host(host)
        .exec(["sh", "-ec", line], { timeoutMs: 90_000 });
      assert.equal(code, 0, stdout + stderr);
      return stdout + stderr;
    };
    const container = async (service: string) => (await lab.containers(service))[0]!;
    const inside = async (service: string, line: string) => {
      const { host, id } = await container(service);
      return (await lab.docker(host, "exec", id, "sh", "-c", line)).trim();
    };
    const up = (before = ":") => sh("h1", `cd /srv/shop; ${before}; fleet up`);
    for (const host of ["h1", "h2"]) await sh(host, "mkdir -p /srv/shop/old");
    await lab.form({ managers: 1 });

    await t.step("data stays with the project, and files travel with their modes", async () => {
      await up(`echo '${SHOP}' >compose.yaml; mkdir static media; echo rows >old/table
        printf '#!/bin/sh\\necho one' >static/run; chmod 755 static/run; ln -s /etc/hostname static/out
        head -c 5000000 /dev/zero >media/film; head -c 4000000 /dev/urandom | tee key >static/big
        chmod 600 key; chown 70 key; echo first >app.conf`);
      assert.equal(await inside("shop_db", "echo hi >/data/public/x; cat /old/table"), "rows");
      assert.equal(await inside("shop_reader", "cat /public/x; ls /media"), "hi\nfilm");
      assert.equal(await sh("h1", "cat /srv/shop/data/public/x"), "hi\n");
      assert.equal(
        await inside(
          "shop_web",
          "/static/run; readlink /static/out; stat -c '%a %u %s' /key; cat /app.conf",
        ),
        "one\n/etc/hostname\n600 70 4000000\nfirst",
      );
      assert.equal((await container("shop_app")).host, (await container("shop_cron")).host);
    });

    await t.step("only a change redeploys, and a rollback brings the old files back", async () => {
      assert.doesNotMatch(await up("touch static/run"), /Updating|Creating/);
      const db = await container("shop_db");
      const said = await up(
        "sed -i s/one/two/ static/run; echo second >app.conf; fleet stack diff shop",
      );
      assert.match(said, /mount \/static: new content from the project/);
      assert.equal(await inside("shop_web", "/static/run; cat /app.conf"), "two\nsecond");
      await lab.fleet("h1", "stack", "rollback", "-y", "shop");
      assert.equal(await inside("shop_web", "/static/run; cat /app.conf"), "one\nfirst");
      assert.deepEqual(await container("shop_db"), db);
    });

    const inWiki = (line: string) => sh("h1", `mkdir -p /srv/wiki/conf; cd /srv/wiki; ${line}`);
    const texts = () => inside("wiki_app", "cat /conf/a /one /run/secrets/key /page");
    const edit = (word: string) => `printf ${word} | tee conf/a one key >page`;

    const problems = async (kind: string) => {
      const { Problems } = await lab.get<ProblemList>("h1", "/fleet/problems");
      return Problems.filter(({ Kind }) => Kind === kind).map(({ Subject, Sentence }) =>
        `${Subject}: ${Sentence}`
      );
    };

    await t.step("a copy on another node that differs from the project is a problem", async () => {
      await until("the problem", async () => (await problems("file-differs")).length > 0, 45_000);
      assert.deepEqual(await problems("file-differs"), [
        "shop_web: it runs on a copy that differs from /srv/shop/static",
      ]);
      await sh("h1", "cd /srv/shop; fleet up --yes");
      assert.deepEqual(await problems("file-differs"), []);
    });

    await t.step("files are mounted in place, unless they are rolled back or lost", async () => {
      await inWiki(`echo '${WIKI}' >compose.yaml; ${edit("1")}
        printf old | tee app.yml >state.json; head -c 9 /dev/zero >app.db; fleet up -d`);
      assert.equal(await inWiki("stat -c %a cache"), "755\n");
      const first = await container("wiki_app");
      await inWiki(edit("2"));
      assert.equal(await texts(), "2222");
      await inWiki(`fleet compose restart; ${edit("3")}; fleet up -d; ${edit("4")}`);
      assert.deepEqual([await texts(), await container("wiki_app")], ["4444", first]);
      assert.doesNotMatch(await inWiki("fleet compose exec -T app echo reload"), /a copy/);
      await inWiki("fleet stack rollback -y wiki");
      assert.equal(await texts(), "1141", "a rollback changes no secret, so it stays in place");
      assert.equal(await inWiki("cat conf/a one key page"), "4444");
      await inWiki(`${edit("1")}; printf 3 >key; fleet up -d --yes; ${edit("5")}`);
      assert.equal(await texts(), "5555");
      await inWiki("mv one away; docker exec $(fleet compose ps -q) killall sleep || :");
      await until("the copy", async () => await texts().catch(() => "") === "5155", 90_000);
      await inWiki(`mv away one; fleet compose restart; ${edit("6")}`);
      assert.equal(await texts(), "6666");
    });

    await t.step("a rollback of other changes leaves the files in place", async () => {
      await inWiki(`fleet restart wiki_app; cp compose.yaml first
        sed -i s/9999/9998/ compose.yaml; fleet up -d --yes; ${edit("8")}
        fleet stack rollback -y wiki; mv first compose.yaml`);
      assert.equal(await texts(), "8888");
      await inWiki(edit("6"));
      assert.equal(await texts(), "6666");
    });

    await t.step("fleet up notices folders and files that were made anew", async () => {
      await inWiki("echo entry >cache/a; fleet up -d --yes");
      await inWiki(
        `for path in conf one key cache app.yml; do cp -a $path new; rm -r $path; mv new $path; done`,
      );
      assert.equal(await inside("wiki_app", "ls -A /conf"), "");
      await until("the problem", async () => (await problems("file-replaced")).length > 0, 45_000);
      const paths = ["app.yml", "cache", "conf", "key", "one"].map((name) => `/srv/wiki/${name}`)
        .join(", ");
      assert.deepEqual(await problems("file-replaced"), [
        `wiki_app: it does not see the new ${paths}, and still has what was there at its start`,
      ]);
      await inWiki(`fleet up -d; ${edit("9")}`);
      assert.deepEqual([await texts(), await problems("file-replaced")], ["9999", []]);
      assert.doesNotMatch(await inWiki(`${edit("6")}; fleet up -d`), /Updating|Restarting/);
    });

    await t.step("a move leaves text files in the project, and their edits follow", async () => {
      const written = () => inside("wiki_app", "cat /app.yml /state.json");
      await inWiki("fleet up -d; fleet stack move wiki h2");
      await until("the database has left", async () => !(await inWiki("ls")).includes("app.db"));
      assert.deepEqual([await texts(), await inWiki("cat app.yml state.json")], ["6666", "oldold"]);
      await inside("wiki_app", "printf own >/state.json");
      assert.doesNotMatch(await inWiki("seq 40000 >app.yml; fleet up -d"), /arrive|Updating/);
      assert.match(await written(), /40000\nown$/);
      assert.match(
        await inWiki("printf two | tee app.yml >state.json; fleet compose restart"),
        /state.json has moved to h2, and edits here do not arrive[:;] it has changed there too/,
      );
      assert.equal(await written(), "twoown");
      await inWiki(`printf end >app.yml; fleet stack move wiki h1; ${edit("7")}`);
      assert.deepEqual([await texts(), await written()], ["7777", "endown"]);
    });

    await t.step("an undo keeps an edit, unless the old version fails with it too", async () => {
      const inGate = (line: string) => sh("h1", `mkdir -p /srv/gate/conf; cd /srv/gate; ${line}`);
      const users = () => inside("gate_app", "cat /conf/users");
      const deploy = (text: string, program: string, flags = "") => {
        const command = ["sh", "-c", `grep -q ann /conf/users && ${program}`];
        const file = compose({ app: { command, restart: "always", volumes: ["./conf:/conf:ro"] } });
        return inGate(`printf ${text} >conf/users; echo '${file}' >compose.yaml
          fleet up -d ${flags} || :`);
      };
      await deploy("ann,bob", "sleep 9999");
      assert.match(await deploy("ann", "exit 1", "--safe"), /the old version is back/);
      assert.equal(await users(), "ann");
      assert.match(await deploy("broken", "sleep 9998", "--safe"), /the old version is back/);
      assert.equal(await users(), "ann,bob");
      const problem = "gate_app: it runs on a copy that differs from /srv/gate/conf";
      const isListed = async () => (await problems("file-differs")).includes(problem);
      await until("the problem", isListed, 45_000);
    });

    await t.step("a folder or a tmpfs takes the place of the image's volume", async () => {
      const text = compose({
        app: { image: "dav:1", volumes: ["./config:/config:ro"], tmpfs: ["/cache/"] },
      });
      await sh(
        "h1",
        `docker commit -c 'VOLUME /config /cache /data' $(docker create busybox:latest true) dav:1
        mkdir -p /srv/dav/config; cd /srv/dav; printf ann >config/users
        echo '${text}' >compose.yaml; fleet up -d`,
      );
      assert.equal(await inside("dav_app", "cat /config/users"), "ann");
      assert.equal(await sh("h1", "docker volume ls -q | grep ^dav_"), "dav_app.data\n");
    });

    await t.step("docker.sock shows the cluster, also after the agent restarts", async () => {
      const { id } = await container("shop_tool");
      const pid = (await lab.docker("h1", "inspect", "-f", "{{.State.Pid}}", id)).trim();
      const curl = `curl -sm 5 --unix-socket /proc/${pid}/root/var/run/docker.sock`;
      const sees = async () =>
        /shop_web\.1.*"h2"/s.test(await sh("h1", `${curl} x/containers/json x/nodes || :`));
      assert.ok(await sees());
      for (let restarts = 0; restarts < 2; restarts++) {
        await lab.host("h1").stop("agent");
        await lab.host("h1").startAgent();
        await until("the socket answers again", sees);
      }
      await lab.fleet("h1", "service", "rm", "shop_tool");
    });

    await t.step("a pushed image starts on another node under its own name", async () => {
      await sh("h1", "docker tag busybox:latest solo:1; fleet image push solo:1");
      const text = compose({
        app: { image: "solo:1", ...on("h2") },
        db: { volumes: ["./new:/d"] },
      });
      await sh("h1", `cd /srv; echo '${text}' | fleet stack deploy -c - solo`);
      assert.equal((await container("solo_app")).host, "h2");
      assert.equal((await container("solo_db")).host, "h1");
      await sh("h1", "docker commit -c 'ENV PUSH=second' $(docker create solo:1 true) solo:1");
      await sh(
        "h1",
        `fleet image push solo:1; cd /srv; echo '${text}' | fleet stack deploy -c - solo`,
      );
      assert.equal(await inside("solo_app", "echo $PUSH"), "second");
    });

    await t.step("files come from Git, and a commit leaves the service's data alone", async () => {
      const h1 = lab.host("h1");
      const server = await GitServer.start(h1.address, async (command) => {
        assert.equal((await h1.exec(command)).code, 0);
      });
      try {
        const volumes = ["./page:/page:ro", "./conf:/conf", "./data:/data"];
        const files = (word: string) => ({
          "site/compose.yaml": compose({ web: { volumes, ...on("h2") } }),
          ...{ "site/page": word, "site/conf/a": word, "site/conf/b": word },
        });
        await server.push(files("1"));
        await Deno.writeTextFile(`${server.folder}/token`, server.token);
        await lab.fleet("h1", "repo", "add", "--token-file", `${server.folder}/token`, server.http);
        await inside("site_web", "printf mine | tee /conf/b /data/x");
        await server.push(files("2"));
        await lab.fleet("h1", "repo", "sync", "home");
        assert.equal(await inside("site_web", "cat /page /conf/a /conf/b /data/x"), "22minemine");
      } finally {
        await server.close();
      }
    });
  });
});
