/** A cluster of two serves at its floating address while its only manager is off. */
import assert from "node:assert/strict";
import type { Health } from "@/src/model/nodes/node_health.ts";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { loadProxyImage } from "../support/proxy_image.ts";

/** Process 1 of a container, which counts its starts in a volume. */
const SERVER = "mkdir -p /data; echo start >>/data/index.html; exec httpd -f -p 8000 -h /data";

/** By Compose's rules. Its page has a line for each start, and a line in its pipe ends it. */
const APP = `
x-fleet-rules: compose
services:
  app:
    image: busybox:latest
    command: sh -c 'cat /run/secrets/password | tee -a /index.html; mkfifo /end; httpd -h /; read x </end; exit 3'
    restart: unless-stopped
    post_start: [{command: "sh -c 'echo hook >>/hooks'"}]
    ports: ["8081:80"]
    secrets: [password]
    deploy: {placement: {constraints: [node.hostname==h2]}}
secrets: {password: {external: true}}
`;

Deno.test("a cluster of two serves without its manager", async (t) => {
  await withFleetLab("alone", 2, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    const near = (last: number) => h1.address.replace(/\d+$/, String(last));
    const address = near(200);
    const curl = async (...args: string[]) =>
      (await capture(["curl", "-skf", "--noproxy", "*", "-m", "1", ...args])).stdout;
    const byPort = () => curl(`http://${address}:8080/`);
    const byDomain = () => curl("--resolve", `db.lan:443:${address}`, "https://db.lan/");
    const has = async (host: typeof h1) =>
      (await host.exec(["ip", "-4", "addr"])).stdout.includes(`${address}/32`);
    const heldBy = async () => `${await has(h1) ? "h1" : ""}${await has(h2) ? "h2" : ""}`;
    const onWorker = async (service: string) =>
      (await h2.docker(["ps", "-q", "-f", `label=com.docker.swarm.service.name=${service}`])).stdout
        .trim();
    const resolves = async () =>
      (await h2.docker(["exec", await onWorker("db"), "nslookup", "-type=a", "tasks.db."])).code ===
        0;
    const powerOn = async (host: typeof h1) => {
      await host.boot();
      await host.startEngine();
      await host.startAgent();
    };
    const create = (name: string, ...flags: string[]) =>
      lab.fleet(
        "h1",
        ...["service", "create", "-q", "-d", "--no-resolve-image", "--name", name, ...flags],
        ...["--constraint", "node.hostname==h2", "--restart-delay", "1s"],
        ...["busybox:latest", "sh", "-c", SERVER],
      );

    await Promise.all([lab.form(), loadProxyImage([h1, h2])]);
    await lab.fleet("h1", "network", "create", "back");
    await lab.tryWith("h1", ["secret", "create", "password", "-"], "not on a disk");
    await lab.tryWith("h1", ["config", "create", "settings", "-"], "kept");
    await create("db", ...["--network", "back", "-p", "8080:8000", "--domain", "db.lan:8000"], ...[
      "--config",
      "settings",
      "--mount",
      "source=rows,target=/data",
    ]);
    const folder = `${h2.layout.folder}/photos`;
    await Deno.mkdir(folder);
    await create("photos", "--mount", `type=bind,source=${folder},target=/data`);
    await create("vault", "--secret", "password");
    await create(
      "roamer",
      "--label",
      "fleet.volumes=anywhere",
      "--mount",
      "source=any,target=/data",
    );

    const deployed = await lab.tryWith(
      "h1",
      "stack deploy -d --resolve-image never -c - s".split(" "),
      APP,
    );
    assert.equal(deployed.code, 0, deployed.stderr);
    const appHasStarted = (times: number) =>
      until(
        `the app answers after ${times} starts`,
        async () => await curl(`http://${h2.address}:8081/`) === "not on a disk".repeat(times),
      );
    const inApp = async (script: string) =>
      (await h2.docker(["exec", await onWorker("s_app"), "sh", "-c", script])).stdout;

    await t.step("a crash under Compose's rules keeps the container, and is counted", async () => {
      await appHasStarted(1);
      await lab.converged("s_app", 1);
      await inApp("echo >/end");
      await appHasStarted(2);
      await until(
        "the task shows its restart",
        async () =>
          /Running.*1 restart; last: .*exit \(3\)/.test(await lab.fleet("h1", "ps", "s_app")),
      );
      assert.equal(await inApp("cat /hooks"), "hook\nhook\n");
    });

    await t.step("an address that cannot float is refused", async () => {
      const refusal = async (text: string) => (await lab.try("h1", "floating", "add", text)).stderr;
      assert.match(await refusal(h2.address), /is the address of node h2/);
      assert.match(await refusal(near(254)), /the device [\da-f:]{17} answers for/);
    });

    await t.step("one node holds the address, and a drain moves it", async () => {
      await lab.fleet("h1", "floating", "add", "-d", "--node", "h1", address);
      await until("the domain answers", async () => await byDomain() === "start\n");
      assert.equal(
        (await h1.exec(["sh", "-c", `fleet floating add ${address}`])).stdout,
        `h1 holds ${address}, and h2 can take it over\n`,
      );
      await lab.fleet("h1", "node", "drain", "--wait", "h1");
      assert.equal(await heldBy(), "h2");
      assert.match(
        (await h2.exec(["ip", "-4", "addr"])).stdout,
        /fl-floating\s+valid_lft \d\d?sec/,
      );
      await lab.fleet("h1", "node", "update", "--availability", "active", "h1");
    });

    await t.step("one node holds it after a split", async () => {
      await lab.lab.cut("h1", "h2");
      await until("both hold it", async () => await heldBy() === "h1h2");
      await lab.lab.heal("h1", "h2");
      await until("one holds it", async () => (await heldBy()).length === 2);
      await until("the port answers", async () => await byPort() === "start\n");
    });

    await t.step("a stopping agent hands it over", async () => {
      await h2.stop("agent");
      await until("h1 holds it before it expires", async () => await heldBy() === "h1", 5_000);
      await h2.startAgent();
      await until(
        "h2 stands by",
        async () =>
          await lab.fleet("h1", "floating", "ls", "--format", "{{.Holder}} {{.Standby}}") ===
            "h1 h2\n",
      );
    });

    await t.step("it moves within 5 s of the manager's power cut", async () => {
      await h1.link("down");
      // A manager that ran on would count h2 as lost, and replace its tasks.
      h1.signal("agent", "SIGSTOP");
      const cutMs = performance.now();
      await until("h2 holds it", () => has(h2));
      const tookMs = performance.now() - cutMs;
      console.log(`moved after ${Math.round(tookMs)} ms`);
      assert.equal(await curl("-m", "5", `http://${address}:8080/`), "start\n");
      await h1.crash();
      assert(tookMs < 5_000);
    });

    await t.step("names and domains outlast a flush and a restart of the agent", async () => {
      const areRulesGone = async () =>
        (await lab.get<Health>("h2", "/fleet/self/health")).EngineRulesGone;
      assert.equal(await areRulesGone(), false);
      await h2.stop("agent");
      await h2.exec(["sh", "-c", "iptables -F; iptables -t nat -F"]);
      await h2.startAgent();
      await until("names resolve", resolves);
      await until("the domain answers", async () => await byDomain() === "start\n");
      await until("the port answers", async () => await byPort() === "start\n");
      assert.equal(await areRulesGone(), true);
    });

    await t.step("the node restarts a crashed container, and a person can too", async () => {
      // The agent is new, so the secret is only in the container's file.
      await inApp("echo >/end");
      await appHasStarted(3);
      await until(
        "its hook has ended",
        async () => await inApp("cat /hooks") === "hook\n".repeat(3),
      );
      const id = await onWorker("s_app");
      await h2.docker(["kill", id]);
      await until(
        "doctor names the stopped container",
        async () =>
          /s_app\.1 waits[:;] a person has stopped/.test(
            (await lab.try("h2", "doctor", "--local")).stdout,
          ),
      );
      await h2.docker(["start", id]);
      await appHasStarted(4);
    });

    await t.step("tasks resume after a reboot, or say why they wait", async () => {
      await h2.crash();
      await Deno.rename(folder, `${folder}.unmounted`);
      await Deno.mkdir(folder);
      await powerOn(h2);
      await until("the port answers", async () => await byPort() === "start\nstart\n");
      assert(await resolves());
      assert.equal(
        (await h2.docker(["exec", await onWorker("db"), "cat", "/settings"])).stdout,
        "kept",
      );
      const { stdout } = await lab.try("h2", "doctor", "--local");
      assert.match(stdout, /vault\.1 waits: its secret password is not kept on disk/);
      assert.match(stdout, /roamer\.1 waits: another node may now use its data/);
      assert.match(stdout, /waits: the keys of the domains' certificates/);
      assert.equal(await onWorker("vault") + await onWorker("roamer"), "");
      // During each attempt, the task counts as starting.
      await until("doctor names the missing folder", async () => {
        const said = await lab.try("h2", "doctor", "--local");
        return /photos\.1 waits[:;] .* is missing on its node/.test(said.stdout);
      });
      await Deno.rename(`${folder}.unmounted`, folder);
      await until("the task resumes with its folder", async () => await onWorker("photos") !== "");
    });

    await t.step("the manager returns, keeps what runs and starts the rest", async () => {
      await powerOn(h1);
      await lab.converged("vault", 1);
      await appHasStarted(5).catch(async (error) =>
        assert.fail(`${error}: ${(await lab.fleet("h1", "ps", "s_app")).replaceAll("\n", "; ")}`)
      );
      await until("the domain answers", async () => await byDomain() === "start\nstart\n");
    });

    await t.step("it follows a task whose port answers only on its node", async () => {
      const other = await heldBy() === "h1" ? "h2" : "h1";
      await lab.fleet(
        ...["h1", "service", "create", "-q", "-d", "--no-resolve-image", "--name", "mail"] as const,
        ...["-p", "published=25,target=8000,mode=host", "--constraint", `node.hostname==${other}`],
        ...["busybox:latest", "sh", "-c", SERVER],
      );
      await until("it answers", async () => await curl(`http://${address}:25/`) === "start\n");
      await lab.fleet("h1", "floating", "rm", address);
      await until("no node holds it", async () => await heldBy() === "");
    });
  });
});
