/** As on Raspberry Pi OS, the engine finds no memory cgroup. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { launchBrowser } from "../../browser/support/browser.ts";
import { logIn } from "../../browser/support/lab_dashboard.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

const LIMITED = {
  short: { mem_limit: "64m", mem_reservation: "32m", memswap_limit: "128m", mem_swappiness: 10 },
  long: { deploy: { resources: { limits: { memory: "64m" }, reservations: { memory: "32m" } } } },
};
/** Version 2 has one tree, from which a host cannot take a controller. */
const ignore = existsSync("/sys/fs/cgroup/cgroup.controllers");
/** Changes only the host's own mounts. The engine also finds the covered ones, beneath `/sys`. */
const HIDE = `mount --make-rprivate /
mkdir /run/sys; mount --move /sys /run/sys
umount /sys/fs/cgroup/memory /run/sys/fs/cgroup/memory
mount --move /run/sys /sys
mount --make-rshared /`;

Deno.test("without the memory cgroup, apps with limits run, and their memory is unknown", {
  ignore,
}, async () => {
  await withHomeServer("home-cgroup", {}, async (server) => {
    const host = server.host("h1");
    await host.labHost.stop("agent");
    await host.labHost.stop("dockerd");
    await host.sh(HIDE);
    await host.labHost.startEngine();
    await host.labHost.startAgent();
    await server.form();
    const cwd = `${PROJECTS}/small`;
    await host.writeProject(cwd, {
      services: Object.fromEntries(
        Object.entries(LIMITED).map(([name, limits]) => [name, { ...idleService(), ...limits }]),
      ),
    });
    await host.sh("docker compose -p peer up --wait; docker compose -p peer down", { cwd });
    await host.sh("fleet up", { cwd });
    assert.equal((await host.sh("docker ps -q")).trim().split("\n").length, 2);
    assert.match(
      (await host.try("fleet doctor")).stdout,
      /memory cgroup is off[^]*cgroup_enable=memory/,
    );
    assert.match(await host.sh("fleet stats"), /^small +h1 +[\d.]+% +unknown /m);
    assert.match(await host.sh("fleet stats --format json"), /"MemoryBytes":null/);
    assert.match(await host.sh("fleet compose stats --no-stream", { cwd }), /unknown +unknown/);
    const link = (await host.sh("fleet ui enable -q")).trim();
    const browser = await launchBrowser(host.labHost.layout.namespace);
    try {
      const { page } = await logIn(await browser.newContext({ ignoreHTTPSErrors: true }), link);
      const show = (hash: string) => page.evaluate(`location.hash = "${hash}"`);
      await show("#/services");
      await page.waitForSelector("tr:has-text('small_short') td.number:text-is('unknown')");
      await show("#/nodes");
      await page.click("main table a:has-text('h1')");
      await page.waitForSelector("text=Memory: unknown");
    } finally {
      await browser.close();
    }
  });
});
