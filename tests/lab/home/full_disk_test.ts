/** The app that fills a disk can be stopped, although it takes every block that becomes free. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { fillDisk } from "../support/home_server/events.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

const APPS = ["first", "second", "third"];
const GREEDY = "while :; do cat /dev/zero >>/data/junk; sleep 0.05; done 2>/dev/null";

/** Starts the apps on each host, fills all disks, and lets the apps keep them full. */
async function fill(manager: HomeHost, hosts: readonly HomeHost[]): Promise<void> {
  for (const app of APPS) {
    const service = (host: HomeHost) => ({
      ...idleService(`${host.name}:/data`),
      command: ["sh", "-c", `until [ -e /data/go ]; do sleep 0.2; done; ${GREEDY}`],
      deploy: { placement: { constraints: [`node.hostname==${host.name}`] } },
    });
    await manager.writeProject(`${PROJECTS}/${app}`, {
      services: Object.fromEntries(hosts.map((host) => [host.name, service(host)])),
      volumes: Object.fromEntries(hosts.map((host) => [host.name, {}])),
    });
    await manager.sh("fleet up", { cwd: `${PROJECTS}/${app}` });
  }
  for (const host of hosts) {
    const volumes = `${host.labHost.layout.folder}/docker/volumes`;
    await host.sh(`for data in ${volumes}/*/_data; do touch $data/junk $data/later; done`);
    await fillDisk(host, PROJECTS);
    await host.sh(`for data in ${volumes}/*/_data; do mv $data/later $data/go; done`);
  }
}

Deno.test("stop, service rm and down work on a full disk", async (t) => {
  await withHomeServer("home-full", { hosts: 2, parts: ["system disk"] }, async (server) => {
    const { hosts, lab } = server;
    const h1 = server.host("h1");
    const reserveOf = (host: HomeHost) =>
      Deno.statSync(host.path(`${host.labHost.layout.dataDir}/reserve`)).size;
    const ended = (app: string) =>
      until(`no container of ${app} runs`, async () => {
        // An engine that cannot store a container's state still lists it as running.
        const states =
          `docker ps -qf label=com.docker.stack.namespace=${app} | xargs -r docker inspect -f '{{.State.Running}}'`;
        const found = await Promise.all(hosts.map((host) => host.try(states)));
        return found.every(({ code, stdout }) => code === 0 && !stdout.includes("true"));
      });
    await server.form();
    const whole = reserveOf(h1);
    await fill(h1, hosts);

    await t.step("many changes take little of the reserve", async () => {
      const [{ ID }] = await lab.get<[{ ID: string }]>("h1", "/nodes");
      for (let i = 0; i < 1_000; i++) {
        const { Version, Spec } = await lab.get<{ Version: { Index: number }; Spec: object }>(
          "h1",
          `/nodes/${ID}`,
        );
        const path = `/nodes/${ID}/update?version=${Version.Index}`;
        // The node's own reports change the version too.
        await lab.post("h1", path, { ...Spec, Labels: { i: `${i}` } })
          .catch((error) => assert.match(error.message, /out of sequence/));
      }
      assert.ok(reserveOf(h1) < whole && reserveOf(h1) > whole / 2, `${reserveOf(h1)} are left`);
    });

    await t.step("stop", async () => {
      await h1.sh("fleet stop first_h1 first_h2");
      await ended("first");
    });

    await t.step("service rm, after the agents were stopped and started", async () => {
      for (const { labHost } of hosts) await labHost.stop("agent");
      for (const { labHost } of hosts) await labHost.startAgent();
      await h1.sh("fleet service rm second_h1 second_h2");
      await ended("second");
    });

    await t.step("down, after the agents were killed and started", async () => {
      for (const { labHost } of hosts) await labHost.stop("agent", "SIGKILL");
      for (const { labHost } of hosts) await labHost.startAgent();
      await h1.sh("fleet down", { cwd: `${PROJECTS}/third` });
      await ended("third");
    });

    await t.step("the reserve is taken back when there is room", async () => {
      for (const host of hosts) await host.sh(`rm ${PROJECTS}/filler`);
      await until(
        "the reserves are whole",
        () => hosts.every((one) => reserveOf(one) === whole),
        180_000,
      );
    });
  });
});
