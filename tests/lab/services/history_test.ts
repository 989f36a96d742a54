/** What happened last night: the history, saved logs and usage on real engines. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";

const file = (word: string) =>
  JSON.stringify({
    services: {
      web: {
        image: "busybox:latest",
        init: true,
        command: [
          "sh",
          "-c",
          `seq 5000; echo ${word}; head -c 3m /dev/zero >/d/f; exec sleep 9999`,
        ],
        volumes: ["data:/d"],
        deploy: { placement: { constraints: ["node.hostname == h2"] } },
      },
      job: {
        image: "busybox:latest",
        init: true,
        restart: "always",
        command: ["sh", "-c", "until [ -e /go ]; do sleep 0.1; done; rm /go; exit 3"],
        deploy: { placement: { constraints: ["node.hostname == h1"] } },
      },
    },
    volumes: { data: {} },
  });

Deno.test("a cluster tells what has happened to an app, and what it uses", async (t) => {
  const folder = await Deno.makeTempDir();
  await withFleetLab("history", 2, async (lab) => {
    await lab.form();
    const fleet = (line: string) => lab.fleet("h1", ...line.split(" "));
    const printed = async (line: string) => (await lab.try("h1", ...line.split(" "))).stdout;
    const shows = (line: string, pattern: RegExp) =>
      until(`fleet ${line} shows ${pattern}`, async () => pattern.test(await printed(line)));
    const start = async (name: string) => {
      const host = lab.host(name);
      await host.boot();
      await host.startEngine();
      await host.startAgent();
    };
    const project = `-p shop -f ${folder}/compose.yaml`;
    const up = async (word: string) => {
      await Deno.writeTextFile(`${folder}/compose.yaml`, file(word));
      await fleet(`up ${project}`);
    };
    await up("first");

    await t.step("a crash has its exit code", async () => {
      await fleet("exec shop_job touch /go");
      await shows("history shop", /shop_job crashed on h1: non-zero exit \(3\)/);
    });

    await t.step("stats has each app and each node", async () => {
      const stats = await fleet("stats");
      assert.match(stats, /^shop +h1,h2 +[\d.]+% +[\d.]+\w*B +[\d.]+MiB +3[\d.]*MiB +0B +0B /m);
      assert.match(stats, /^h2 +[\d.]+% \/ \d+% +[\d.]+\wiB \/ [\d.]+\wiB +[\d.]+\wiB \//m);
    });

    await t.step("logs outlast fleet down", async () => {
      await fleet(`down ${project}`);
      await shows("logs shop", /^shop_web\.\w+@h2 +\| first$/m);
      assert.equal((await printed("logs --raw shop_web")).trim().split("\n").length, 1_000);
      await up("second");
      await shows("logs --raw shop_web", /\nfirst\n1\n[^]*\nsecond\n$/);
      assert.equal(await printed("logs --raw --tail 1 shop_web"), "second\n");
    });

    await t.step("the history has a lost node, and outlasts the manager's power cut", async () => {
      await lab.host("h2").crash();
      await shows("history shop", /node h2 was lost/);
      await lab.host("h1").crash();
      for (const host of ["h1", "h2"]) await start(host);
      await shows("history shop", /version 1 [^]*crashed[^]*taken down[^]*h2 is back/);
      await shows("logs --raw shop_web", /\nfirst\n/);
      await lab.converged("shop_web", 1);
    });

    await t.step("a drained node reboots without an alarm", async () => {
      await fleet(`down ${project}`);
      await fleet("service create -q --name port -p 8080:80 --no-resolve-image busybox sleep 9999");
      await fleet("node drain --yes --wait h2");
      const alarms = async () =>
        (await lab.get<{ Problems: { Subject: string; Severity: string }[] }>(
          "h1",
          "/fleet/problems",
        ))
          .Problems.filter(({ Subject, Severity }) => Subject === "h2" && Severity !== "notice");
      const state = "node ls --format {{.Hostname}}{{.Status}}";
      await lab.host("h2").crash();
      await shows(state, /h2Down/);
      const whileOff = await alarms();
      await start("h2");
      await shows(state, /h2Ready/);
      assert.deepEqual([whileOff, await alarms()], [[], []]);
    });
  }).finally(() => Deno.remove(folder, { recursive: true }));
});
