/** What a person's phone gets during slow starts, updates and the loss of a machine. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { addPhone } from "../support/home_server/phone.ts";
import { loadProxyImage } from "../support/proxy_image.ts";

const cwd = `${PROJECTS}/shop`;
/** A problem that lasts for 30 s is an alarm, and the leader looks every 5 s. */
const SLOW = "sleep 50";
const WAIT_MS = 300_000;

const service = (script: string) => ({
  ...{ image: "busybox:latest", init: true, restart: "unless-stopped" },
  command: ["sh", "-ec", script],
});

/** No registry has it, and only the image has a health check. */
const OWN_IMAGE = "127.0.0.1:1/worker";

/** `web` opens its port late, and `worker` waits as long for a migration, on the other machine. */
const project = (release: string, start = SLOW) => ({
  services: {
    migrate: { ...service(start), restart: "no", environment: { release } },
    worker: {
      ...service("exec sleep 100000"),
      image: OWN_IMAGE,
      deploy: { placement: { constraints: ["node.hostname==h2"] } },
      depends_on: { migrate: { condition: "service_completed_successfully" } },
    },
    web: {
      ...service(`${SLOW}; echo ${release} >/data/index.html; exec httpd -f -h /data`),
      "volumes": ["./data:/data"],
      "x-domains": ["shop.lan:80"],
    },
  },
});

Deno.test("only an undone update and a lost machine raise an alarm", async (t) => {
  await withHomeServer("alarms", { hosts: 2 }, async (server) => {
    await server.form({ managers: 1 });
    await loadProxyImage(server.lab.lab.hosts);
    await using phone = await addPhone(server);
    const host = server.host("h1");
    const visit = "curl -fsSk --resolve shop.lan:443:127.0.0.1 https://shop.lan/";
    const untilServes = (release: string) =>
      until(release, async () => await host.sh(visit) === `${release}\n`, WAIT_MS, 500);
    const publish = async (release: string, start?: string) => {
      const stdin = `FROM busybox\nENV RELEASE=${release}\nHEALTHCHECK --interval=2s CMD true\n`;
      await host.sh(`docker build -q -t ${OWN_IMAGE} -`, { stdin });
      await host.writeProject(cwd, project(release, start));
    };
    const untilAlarm = (text: RegExp) =>
      until(`the alarm ${text}`, () => phone.alarms.some((one) => text.test(one)), WAIT_MS, 250);

    await t.step("a slow start", async () => {
      await publish("one");
      assert.match(
        await host.sh("fleet up", { cwd }),
        /Works: shop_migrate has completed; shop_worker is healthy\nStack shop converged/,
      );
      await untilServes("one");
      assert.deepEqual(phone.alarms, []);
    });

    await t.step("a slow safe update", async () => {
      await publish("two");
      const said = await host.sh("fleet up --safe", { cwd });
      assert.match(said, /shop_web answers at port 80\n +shop_worker is healthy/);
      await untilServes("two");
      assert.deepEqual(phone.alarms, []);
    });

    await t.step("an undone update, and a lost machine", async () => {
      await publish("three", "exit 3");
      assert.equal((await host.try("fleet up --safe", { cwd })).code, 3);
      await server.host("h2").labHost.crash();
      const beganMs = performance.now();
      await untilAlarm(/h2: (the )?machine does not answer/i);
      console.log(`The alarm came after ${Math.round((performance.now() - beganMs) / 1000)} s`);
      await untilAlarm(/An update was undone\n.*are back: shop_migrate/);
      await untilServes("two");
      assert.doesNotMatch(phone.alarms.join("\n"), /closed port|Tasks wait for/);
    });
  });
});
