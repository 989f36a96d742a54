/** Images that the cluster itself stores, on the newest and the oldest supported engine. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { testEngines } from "@/scripts/fetch_engine.ts";
import { BINARY, type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";
import {
  buildsWithOptions,
  keepsAttestations,
  reusesEarlierBuild,
} from "../support/image_builds.ts";
import { LabRegistry, PASSWORD, REGISTRY_SETTINGS, USER } from "../support/registry.ts";
import { pullsOnce } from "../support/public_pulls.ts";
import { withSshd } from "../support/sshd.ts";
import { ownClient } from "../support/own_client.ts";

const REGISTRY = "127.0.0.1:2378";
const HOSTS = 3;
/** With this setting, newer engines keep images in containerd; older ones ignore it. */
const SETTINGS = { ...REGISTRY_SETTINGS, features: { "containerd-snapshotter": true } };
const COMPOSE = `services:
  web:
    build: { context: ., args: { WORD: "\${WORD}" } }
    ports: ["8080:80"]
    stop_grace_period: 0s
    deploy: { mode: global }
`;
const DOCKERFILE = `FROM busybox:latest
RUN mkdir /www && head -c 3000000 /dev/urandom >/www/noise
ARG WORD
RUN echo $WORD >/www/index.html
CMD ["httpd", "-f", "-p", "80", "-h", "/www"]
`;

interface StoredImage {
  readonly Name: string;
  readonly Tags: readonly string[];
  readonly Nodes: readonly string[];
}

const stored = async (lab: FleetLab, name: string) =>
  (await lab.get<StoredImage[]>("h1", "/fleet/images"))
    .find(({ Name, Tags }) => Name === `${REGISTRY}/${name}` && Tags.length > 0);

Deno.test("images are built, deployed and removed without a registry", async (t) => {
  const engines = await testEngines(["sid", "bookworm"]);
  const folder = await Deno.makeTempDir({ prefix: "shop" });
  await Deno.writeTextFile(`${folder}/compose.yaml`, COMPOSE);
  await Deno.writeTextFile(`${folder}/Dockerfile`, DOCKERFILE);
  await withFleetLab("images", HOSTS, async (lab) => {
    await lab.form();
    /** Runs a shell command on h1 and returns its output. */
    const typed = async (line: string, stdin = "") => {
      const command = ["sh", "-c", `cd ${folder} && ${line}`];
      const { code, stdout, stderr } = await lab.host("h1").exec(command, {
        stdin,
        timeoutMs: 120_000,
      });
      assert.equal(code, 0, stderr);
      return stdout;
    };
    const deploy = async (word: string) => {
      await Deno.writeTextFile(`${folder}/.env`, `WORD=${word}\n`);
      return await typed("fleet stack deploy -c compose.yaml shop");
    };
    const answers = async (word: string) => {
      for (const host of lab.lab.hosts) {
        const seen = await host.exec(["curl", "-fsS", "--max-time", "5", "http://127.0.0.1:8080/"]);
        assert.equal(seen.stdout, `${word}\n`, `${host.name}: ${seen.stderr}`);
      }
    };

    await t.step("each engine pushes into the cluster, and gets its image back", async () => {
      await Promise.all(lab.lab.hosts.map(async (host) => {
        const image = `${REGISTRY}/own/${host.name}:1`;
        await Deno.mkdir(`${folder}/${host.name}`);
        await Deno.writeTextFile(
          `${folder}/${host.name}/Dockerfile`,
          `FROM busybox:latest\nRUN echo ${host.name} >/name`,
        );
        const run = (...args: string[]) => ownClient(host, `${folder}/${host.name}`, ...args);
        await run("build", "-t", image, ".");
        await run("push", image);
        await run("rmi", image);
        await run("pull", image);
        assert.equal(await run("run", "--rm", image, "cat", "/name"), `${host.name}\n`);
        assert.equal((await stored(lab, `own/${host.name}`))?.Nodes.length, 2);
      }));
    });

    await t.step("a stack is built and deployed, and answers on every node", async () => {
      assert.match(await deploy("hello"), /Creating service shop_web[^]*Stack shop converged/);
      await answers("hello");
    });

    await t.step("without a change no layer is sent and no task is replaced", async () => {
      const before = await lab.containers("shop_web");
      const said = await deploy("hello");
      assert.match(
        said,
        /layers sent: 0, in the cluster already: 3\)\nImage shop-web Built\nStack shop is unchanged/,
      );
      assert.deepEqual(await lab.containers("shop_web"), before);
    });

    await t.step("a change sends only the changed layer", async () => {
      assert.match(await deploy("bye"), /layers sent: 1, in the cluster already: 2\)/);
      await answers("bye");
      await lab.fleet("h1", "service", "rollback", "-d=false", "shop_web");
      await answers("hello");
    });

    await t.step(
      "another machine builds over SSH: with its own engine, or on a manager",
      async () => {
        const [manager, laptop] = [lab.host("h1"), lab.host("h3")];
        await laptop.stop("agent");
        const deployed = async (word: string, engine: string) => {
          await Deno.writeTextFile(`${folder}/.env`, `WORD=${word}\n`);
          await withSshd(async ({ folder: ssh, port, path }) => {
            // Start a second SSH server with the same settings on h3. It stops when the lab is
            // removed.
            const serve = `mkdir -p /run/sshd && exec /usr/sbin/sshd -f ${ssh}/sshd_config`;
            const served = await laptop.exec(["sh", "-c", serve]);
            assert.equal(served.code, 0, served.stderr);
            const variables = {
              PATH: `${dirname(BINARY)}:${path}`,
              FLEET_HOST: `ssh://root@127.0.0.1:${port}`,
              FLEET_REMOTE_SOCKET: manager.layout.fleetSocket,
              DOCKER_HOST: `unix://${engine}`,
            };
            const command = `cd ${folder} && exec fleet stack deploy -d -c compose.yaml shop`;
            const settings = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
            const { code, stdout, stderr } = await laptop.exec(
              ["env", ...settings, "sh", "-c", command],
              { timeoutMs: 120_000 },
            );
            assert.equal(code, 0, stderr);
            assert.match(stdout, /Stored 127\.0\.0\.1:2378\/shop\/web:latest/);
          });
          const format = ["images", "--format", "{{.Repository}}", "--filter", "dangling=false"];
          const { stdout } = await laptop.docker(format, {
            env: { DOCKER_HOST: `unix://${engine}` },
          });
          return stdout.includes("shop/web");
        };
        await deployed("manager", "/nowhere");
        assert.ok(await deployed("own", laptop.layout.engineSocket));
        await laptop.startAgent();
        await until("all answer", () => answers("own").then(() => true, () => false));
      },
    );

    await t.step(
      "target, secrets and platforms are built, here and on another node",
      () => buildsWithOptions(lab, `${folder}/options`),
    );

    await t.step(
      "an engine without a build cache replaces no task either",
      () => reusesEarlierBuild(lab, `${folder}/again`),
    );

    await t.step(
      "an index with attestations comes back unchanged",
      () => keepsAttestations(lab, `${folder}/attested`),
    );

    // Both assertions below also accept a plain "403 Forbidden", because an engine with
    // containerd's image store hides the registry's reason for a refusal.
    await t.step("a worker can neither pull nor replace images of other nodes", async () => {
      assert.equal(await typed("fleet image push busybox:latest"), `${REGISTRY}/busybox:latest\n`);
      const other = (await stored(lab, "busybox"))!.Nodes.includes("h2") ? "h3" : "h2";
      const pull = await lab.tryDocker(other, ["pull", `${REGISTRY}/busybox`]);
      assert.match(pull.stderr, /a worker gets only the images of its own tasks|403 Forbidden/);
      await lab.docker(other, "tag", "busybox:latest", `${REGISTRY}/shop/web:latest`);
      const push = await lab.tryDocker(other, ["push", `${REGISTRY}/shop/web:latest`]);
      assert.match(
        push.stderr,
        /pushed on another node, and h\d is a worker: push it on a manager|403 Forbidden/,
      );
    });

    await t.step("one login serves all nodes, even if a service's own expired", async () => {
      const registry = await LabRegistry.start(lab.host("h1"), { tokens: true });
      await registry.push("app:1", "private");
      await registry.push("once:1", "once");
      const image = `${registry.address}/app:1`;
      const flags = ["service", "create", "-d", "--restart-delay", "500ms", "--name"];
      const sleep = ["sleep", "100000"];
      const on = (host: string) => ["--constraint", `node.hostname==${host}`];
      await lab.docker("h1", ...flags, "app", "--mode", "global", image, ...sleep);
      const reason = async (service = "app") =>
        (await lab.tasks(service)).map(({ Status }) => Status.Err ?? "").join("; ");
      await until(
        "the refusal",
        async () =>
          (await reason()).includes("refuses to serve it without a login (fleet registry login"),
      );
      const logIn = async (password: string) => {
        const argv = ["registry", "login", "-u", USER, "--password-stdin", registry.address];
        return await lab.tryWith("h1", argv, password);
      };
      assert.match((await logIn("wrong")).stderr, /the login reader for \S+ failed.*unauthorized/);
      const helper = await lab.try("h1", "registry", "login", "--helper", "none", registry.address);
      assert.match(helper.stderr, /docker-credential-none is not installed on h1:/);
      assert.equal((await logIn(PASSWORD)).code, 0);
      await lab.converged("app", HOSTS);
      await lab.docker(
        ...["h1", "--config", registry.login, ...flags, "own", "--with-registry-auth"] as const,
        ...[...on("h1"), image, ...sleep],
      );
      await lab.converged("own", 1);
      await lab.fleet("h1", ...flags, "typo", `${registry.address}/typo:1`);
      const says = (sentence: string) =>
        until(sentence, async () => (await reason("typo")).includes(sentence));
      await says("does not have it (asked with the cluster's login reader)");
      await registry.setPassword("another-one");
      await says("the registry refuses the cluster's login reader");
      await lab.fleet("h1", "service", "rm", "typo");
      await typed(`fleet registry login ${registry.address}`, `${USER}\nanother-one\n`);
      await lab.host("h3").docker(["rmi", "-f", image]);
      const move = [
        "--constraint-rm",
        "node.hostname==h1",
        "--constraint-add",
        "node.hostname==h3",
      ];
      await lab.fleet("h1", "service", "rm", "app");
      await lab.fleet("h1", "service", "update", "-d", ...move, "own");
      await until("own is on h3", async () => (await lab.containers("own"))[0]?.host === "h3");
      const shown = await lab.fleet("h1", "registry", "ls") +
        await lab.docker("h1", "service", "inspect", "own") + await lab.fleet("h1", "audit");
      assert.match(shown, new RegExp(`${registry.address} +reader`));
      assert.ok(!shown.includes("another-one"));
      await lab.fleet("h1", "service", "rm", "own");

      // After the first fetch, the image is available without its registry.
      const other = `${registry.address}/once:1`;
      // The client's own login has expired, so the digest must be looked up with the cluster's
      // login.
      const create = [...flags, "once", ...on("h2"), other, ...sleep].join(" ");
      await typed(`DOCKER_CONFIG=${registry.login} fleet ${create}`);
      await lab.converged("once", 1);
      await until("two copies", async () =>
        (await lab.get<StoredImage[]>("h1", "/fleet/images"))
          .some(({ Name, Nodes }) => Name.endsWith("/once") && Nodes.length === 2));
      await registry.stop();
      const everywhere = ["--constraint-rm", "node.hostname==h2", "--replicas", "3"];
      await lab.fleet("h1", "service", "update", "-d", ...everywhere, "once");
      await lab.converged("once", 3);
      const names = await Promise.all(
        lab.lab.hosts.map(async (host) =>
          (await host.docker(["ps", "--filter", "name=once", "--format", "{{.Image}}"])).stdout
        ),
      );
      assert.deepEqual(names, lab.lab.hosts.map(() => `${other}\n`));
      await lab.fleet("h1", "service", "rm", "once");
    });

    await t.step(
      "a public image is downloaded once, and its updates are found",
      () => pullsOnce(lab, `${folder}/public`),
    );

    await t.step("only programs of root can use the registry", async () => {
      const command = `curl -sS http://${REGISTRY}/v2/shop/web/tags/list`;
      const asNobody = await lab.host("h1").exec([
        "setpriv",
        "--reuid",
        "65534",
        "sh",
        "-c",
        command,
      ]);
      assert.match(asNobody.stdout, /only programs of root/);
      const asRoot = await lab.host("h1").exec(["sh", "-c", command]);
      assert.match(asRoot.stdout, /"tags":\["latest"\]/);
    });

    await t.step("an image outlives the node that it was pushed on", async () => {
      await ownClient(lab.host("h2"), `${folder}/h2`, "build", "-t", `${REGISTRY}/lost:1`, ".");
      await lab.docker("h2", "push", `${REGISTRY}/lost:1`);
      await lab.host("h2").crash();
      await until(
        "h2 is down",
        async () =>
          (await lab.fleet("h1", "node", "ls", "--format", "{{.Hostname}} {{.Status}}"))
            .includes("h2 Down"),
      );
      const create = ["service", "create", "-d", "--name", "lost", "--replicas", "2"];
      await lab.fleet("h1", ...create, `${REGISTRY}/lost:1`, "sleep", "100000");
      await lab.converged("lost", 2);
    });

    await t.step("images are removed, but not those that are new or in use", async () => {
      await lab.fleet("h1", "service", "rm", "lost");
      assert.doesNotMatch((await lab.try("h1", "image", "prune", "--all")).stdout, /Removed/);
      const removal = await lab.try("h1", "image", "rm", "lost:1", "shop/web");
      assert.match(removal.stderr, /is needed by shop_web/);
      assert.equal(await stored(lab, "lost"), undefined);
      assert.ok(await stored(lab, "shop/web"));
    });
  }, { engines, engineSettings: SETTINGS });
  await Deno.remove(folder, { recursive: true });
});
