/** A box on which Docker Compose still runs a part, with a second node beside it. */
import assert from "node:assert/strict";
import { fetchCompose } from "@/scripts/fetch_compose.ts";
import type { ComposeProjects } from "@/src/features/stacks/takeover/compose_projects.model.ts";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";

const BASE = { image: "busybox:latest", stop_grace_period: "0s" };
const serving = (page: string, port = 80) => ({
  ...BASE,
  command: ["sh", "-c", `mkdir /w; echo ${page} >/w/index.html; exec httpd -f -h /w -p ${port}`],
});

Deno.test("fleet beside Docker Compose", async (t) => {
  const root = await Deno.makeTempDir();
  await using _ = { [Symbol.asyncDispose]: () => Deno.remove(root, { recursive: true }) };
  await withFleetLab("beside", 2, async (lab) => {
    await lab.form({ managers: 1 });
    const compose = await fetchCompose();
    const attempt = (script: string, host = "h1") => lab.host(host).exec(["sh", "-ec", script]);
    const sh = async (script: string, host?: string) => {
      const { code, stdout, stderr } = await attempt(script, host);
      assert.equal(code, 0, `${script}: ${stdout}${stderr}`);
      return stdout + stderr;
    };
    /** Writes a project, and returns the command that enters its folder. */
    const project = (name: string, services: object, more: object = {}) => {
      Deno.mkdirSync(`${root}/${name}`, { recursive: true });
      Deno.writeTextFileSync(`${root}/${name}/compose.yaml`, JSON.stringify({ services, ...more }));
      return `cd ${root}/${name}`;
    };
    const answers = (script: string, text: string, host?: string) =>
      until(script, async () => (await attempt(script, host)).stdout === `${text}\n`, 20_000, 300);
    const services = () => lab.fleet("h1", "service", "ls");
    const edge = { networks: { edge: { external: true } } };

    await t.step("labels leave the ports to Compose's proxy, until that is removed", async () => {
      const ports = ["80:80", "443:80"];
      const proxy = project(
        "proxy",
        { own: { ...serving("own"), ports, networks: ["edge"] } },
        edge,
      );
      const labels = { "traefik.http.routers.wiki.rule": "Host(`wiki.lan`)" };
      const wiki = project(
        "wiki",
        { web: { ...serving("wiki"), labels, networks: ["edge"] } },
        edge,
      );
      await sh(`docker network create edge; ${proxy}; ${compose} up -d; ${compose} stop`);
      assert.match(await sh(`${wiki}; fleet up`), /router wiki .* container proxy-own-1 on h1/);
      assert.doesNotMatch(await services(), /fleet-proxy/);
      await sh(`${proxy}; ${compose} start`);
      await answers("curl -s http://127.0.0.1/", "own");
      await answers(`${proxy}; ${compose} exec -T own wget -qO- http://web/`, "wiki");
      await sh(`${proxy}; ${compose} down`);
      assert.match(await sh("fleet service update -d wiki_web"), /opens ports 80 and 443/);
      await sh(`${wiki}; fleet down; fleet service rm fleet-proxy`);
    });

    await t.step("the listed command takes a project over, also on a worker", async () => {
      const blog = project("blog", { web: { ...serving("blog"), ports: ["8410:80"] } });
      await sh(`${blog}; ${compose} -p journal up -d`, "h2");
      const list = () => lab.get<ComposeProjects>("h1", "/fleet/compose-projects");
      const { Projects: [found, ...more], Silent } = await list();
      assert.deepEqual([found?.Status, found?.Node, more, Silent], ["running(1)", "h2", [], []]);
      await sh(/"(.*)"/.exec(found!.Before!)![1]!);
      await until("h2 manages", async () => (await attempt("fleet node ls", "h2")).code === 0);
      // A person confirms the takeover on a terminal.
      await sh(found!.Command.replace("fleet up", "fleet up --yes"), "h2");
      await answers("curl -s http://127.0.0.1:8410/", "blog");
      assert.deepEqual((await list()).Projects, []);
    });

    await t.step("services that call their machine run on it", async () => {
      await sh(
        "docker run -d --name page -p 8414:80 busybox:latest sh -c 'echo box >/tmp/index.html; exec httpd -f -h /tmp'",
      );
      const chat = { ...serving("chat"), extra_hosts: ["host.docker.internal:host-gateway"] };
      await sh(`${project("chat", { one: chat, two: chat, three: chat })}; fleet up`);
      for (const key of ["one", "two", "three"]) {
        await answers(`fleet exec chat_${key} wget -qO- http://host.docker.internal:8414/`, "box");
      }
    });

    await t.step("a taken port fails the deployment soon, and works once it is free", async () => {
      const plain = "docker run -d --name taker -p 8415:80 busybox:latest sleep 999";
      await Promise.all(["h1", "h2"].map((host) => sh(plain, host)));
      const late = project("late", { web: { ...serving("late"), ports: ["8415:80"] } });
      const { code, stderr } = await attempt(`${late}; fleet up --wait-timeout 60`);
      assert.notEqual(code, 0);
      assert.match(stderr, /late_web has failed[:;] .*port 8415\/tcp .* is in use/);
      await sh(`docker rm -f taker; ${late}; fleet up --wait-timeout 60`);
      await answers("curl -s http://127.0.0.1:8415/", "late");
    });

    await t.step("one port leads to a service at each address", async () => {
      const local = { deploy: { labels: { "fleet.source": "node-local" } } };
      const two = project("two", {
        a: { ...serving("a"), ports: ["127.0.0.1:8441:80", "127.0.0.4:8441:81"] },
        b: { ...serving("b"), ports: ["127.0.0.2:8441:80"] },
        c: { ...serving("c"), ports: [`${lab.host("h1").address}:8441:80`], ...local, uts: "host" },
      });
      await sh(`${two}; fleet up`);
      for (const host of ["h1", "h2"]) {
        await answers("curl -s http://127.0.0.1:8441/", "a", host);
        await answers("curl -s http://127.0.0.2:8441/", "b", host);
        assert.notEqual((await attempt("curl -sm 3 http://127.0.0.4:8441/", host)).code, 0);
      }
      await answers(`curl -s http://${lab.host("h1").address}:8441/`, "c", "h2");
    });

    await t.step("long names, dots, an empty secret and a failed optional dependency", async () => {
      const long = "subscription-consumer-generic-metrics-distributions-and-gauges";
      const networks = { "meet.jitsi": { aliases: ["xmpp.meet.jitsi"] } };
      const odd = project("a-project-with-a-long-name", {
        [long]: { ...serving("long"), networks, ports: ["8416:80"], volumes: ["/data"] },
        search: {
          ...serving("search"),
          healthcheck: { test: "false", interval: "1s", retries: 1 },
        },
        guest: {
          ...{ ...serving("guest"), networks: ["meet.jitsi"], secrets: ["key"] },
          depends_on: { search: { condition: "service_healthy", required: false } },
        },
      }, { networks: { "meet.jitsi": {} }, secrets: { key: { file: "key" } } });
      assert.match(await sh(`${odd}; touch key; fleet up -d`), /_search has failed, but is not/);
      const guest = "fleet exec a-project-with-a-long-name_guest";
      for (const name of [long, "xmpp.meet.jitsi"]) {
        await answers(`${guest} wget -qO- http://${name}/`, "long");
      }
      await answers(`${guest} stat -c %s /run/secrets/key`, "0");
      await answers("curl -s http://127.0.0.1:8416/", "long");
      await sh(`${odd}; fleet logs --tail 1 a-project-with-a-long-name_${long}; fleet down -v`);
    });
  });
});
