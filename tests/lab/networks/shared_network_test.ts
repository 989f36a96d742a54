/** `fleet network share` with apps, plain containers and a Compose project, on two hosts. */
import assert from "node:assert/strict";
import { quickRepository } from "../../support/quick_repository.ts";
import { reboot } from "../support/home_server/events.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";
import {
  assertClosedDuringTrial,
  BUSYBOX,
  NEWS,
  newsProject,
  reaches,
  runPlain,
  serving,
} from "../support/proxy_network.ts";

const DOOR = "/srv/door";
const WIKI = "/srv/wiki";
const serve = (word: string): string[] => ["sh", "-c", `mkdir /data; ${serving(word)}`];

Deno.test("a local network becomes one of the cluster, with its services and containers", async (t) => {
  await withHomeServer("share", { hosts: 2 }, async (server) => {
    await server.form({ managers: 1 });
    const h1 = server.host("h1");
    const h2 = server.host("h2");
    const network = "--subnet 172.28.0.0/16 --gateway 172.28.0.1";
    await h1.writeProject(DOOR, {
      services: { nginx: { ...BUSYBOX, container_name: "door", command: serve("door") } },
      networks: { default: { name: "proxy", ipam: { config: [{ subnet: "172.28.0.0/16" }] } } },
    });
    await h1.sh("docker compose up -d", { cwd: DOOR });
    await runPlain(h1, "db", "--ip 172.28.0.50 --network-alias store --restart always");
    await h1.sh("docker create --name idle --network proxy --ip 172.28.0.51 busybox sleep 1000");
    await h1.writeProject(NEWS, newsProject(serving("old")));
    await h1.sh("fleet up", { cwd: NEWS });
    await h1.writeProject(WIKI, {
      services: { app: { ...BUSYBOX, command: serve("wiki") } },
      networks: { default: { name: "proxy", external: true } },
    });
    await h1.sh("fleet up; fleet compose stop", { cwd: WIKI });

    await t.step("containers keep their names and addresses", async () => {
      await h2.sh(`docker network create ${network} proxy`);
      await runPlain(h2, "other");
      const started = () => h1.sh("docker inspect -f '{{.State.StartedAt}}' door db");
      const before = await started();
      const said = await h1.sh("fleet network share --yes proxy 2>&1");
      assert.match(said, /of h1, h2: becomes one of the cluster[^]*the project door has created/);
      assert.equal(await started(), before);
      await reaches(h1, "door", "news_web", "old");
      await reaches(h1, "door", "web", "old");
      for (const to of ["store", "172.28.0.50"]) await reaches(h1, "door", to, "db");
      await reaches(h1, "news-web-1", "other", "other");
      await h1.sh("docker start idle; docker exec idle ip addr | grep -F 172.28.0.51/16");
      assert.match(await h1.sh("fleet network share proxy"), /^proxy is a network of the cluster/);
    });

    await t.step("the next deployment changes nothing, and a stopped app starts", async () => {
      const id = () => h1.sh("docker inspect -f '{{.Id}}' news-web-1");
      const before = await id();
      await h1.sh("fleet up", { cwd: NEWS });
      assert.equal(await id(), before);
      assert.equal(await h1.sh("docker ps -q --filter name=wiki"), "");
      await h1.sh("fleet compose start", { cwd: WIKI });
      await reaches(h1, "door", "wiki_app", "wiki");
    });

    await t.step("all is back after a reboot", async () => {
      await reboot(h1);
      await reaches(h1, "door", "news_web", "old");
      await reaches(h1, "door", "store", "db");
    });

    await t.step("the proxy is taken over, and finds the app on another node", async () => {
      await h1.sh("fleet up --yes", { cwd: DOOR });
      await h1.sh("fleet stack move news h2");
      await reaches(h1, "door", "news_web", "old");
    });

    await t.step("no visitor from another node reaches a version on trial", async () => {
      const address = await h2.sh(
        "docker inspect -f '{{.NetworkSettings.Networks.proxy.IPAddress}}' news-web-1",
      );
      const targets = [address.trim()];
      await assertClosedDuringTrial(h1, { host: h1, targets, addresses: targets });
    });

    await t.step("data stays if the other node lacks a path of the host", async () => {
      await h1.sh(`mkdir /srv/films; touch /srv/films/one
        fleet service create -q --name tv --constraint node.hostname==h1 --stop-signal KILL \\
          --mount src=tv,dst=/tv --mount type=bind,src=/srv/films,dst=/films,ro busybox sleep 1000
        fleet service update -q --constraint-rm node.hostname==h1 tv`);
      const { stderr } = await h1.try("fleet volume move tv h2");
      assert.match(stderr, /h2 lacks the path \/srv\/films, which tv mounts/);
    });
  });
});

Deno.test("a recovery brings the network back with its subnet, local or shared", async () => {
  await withHomeServer("netback", {}, async (server) => {
    await server.form();
    const h1 = server.host("h1");
    const repository = `${h1.labHost.layout.folder}/repository`;
    await quickRepository(repository, "secret");
    await h1.write("/srv/password", "secret");
    const access = `--password-file /srv/password ${repository}`;
    await h1.sh("docker network create --subnet 172.28.0.0/16 proxy");
    await h1.writeProject(NEWS, newsProject(serving("old")));
    await h1.sh(`fleet up; fleet volume repository ${access}`, { cwd: NEWS });
    for (const step of ["true", "fleet network share --yes proxy"]) {
      await h1.sh(step);
      await h1.sh("fleet stack backup news; fleet leave --force; docker network prune -f");
      await h1.sh(`docker volume rm news_data; fleet restore --yes ${access}`);
      await reaches(h1, "news-web-1", "news_web", "old");
      assert.match(await h1.sh("docker exec news-web-1 ip addr"), /inet 172\.28\./);
      assert.match(await h1.sh("fleet up", { cwd: NEWS }), / news(_web)? is unchanged/);
    }
  });
});
