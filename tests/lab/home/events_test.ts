/** Each event of the home server has the effect that its name says, and ends. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import {
  copyToNewDisk,
  fillDisk,
  freezeEngine,
  powerOn,
  pressCtrlC,
  reboot,
  restoreFromTar,
  slowFsyncs,
} from "../support/home_server/events.ts";
import { DATA, HOME } from "../support/home_server/folders.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";
import { LAYOUTS } from "../support/home_server/layouts.ts";
import { limitMemory, limitProcessor } from "../support/home_server/limits.ts";
import { WIKI } from "../support/home_server/neighbours.ts";

const PARTS = ["system disk", "data disk", "nested folders", "Compose project"] as const;
const FOLDER = `${LAYOUTS["nested folders"].folder}/data`;
const RUN = "docker run --rm --network none busybox:latest";

Deno.test("the events of the home server", async (t) => {
  await withHomeServer("home-events", { parts: PARTS }, async (server) => {
    const host = server.host("h1");
    const wiki = () => host.sh(`curl -fsS 127.0.0.1:${WIKI.port}`);
    const stat = (format: string) => host.sh(`stat -c '${format}' ${FOLDER}/db/rows`);
    await server.form();

    await t.step("a frozen engine answers nothing, and its app serves", async () => {
      const end = await freezeEngine(host);
      assert.equal((await host.try("timeout 3 docker ps")).code, 124);
      assert.equal(await wiki(), "wiki\n");
      await end();
      await host.sh("docker ps");
    });

    await t.step("a write to the cluster waits for a slow fsync", async () => {
      const end = await slowFsyncs(host);
      const beganMs = performance.now();
      await server.lab.post("h1", "/configs/create", { Name: "slow", Data: btoa("x") });
      assert(performance.now() - beganMs >= 2_000);
      await end();
    });

    await t.step("a container gets a quarter of a core, which the agent shares", async () => {
      const end = await limitProcessor(host);
      const loop = "sh -c 'i=0; while [ $i -lt 300000 ]; do i=$((i + 1)); done'";
      const said = await host.sh(`${RUN} time -p ${loop} 2>&1`);
      const [real, user] = said.match(/[\d.]+/g)!.map(Number);
      assert(user! < 0.3 * real!, said);
      const cgroups = await Deno.readTextFile(`/proc/${host.labHost.pid("agent")}/cgroup`);
      assert(cgroups.includes(host.labHost.layout.cgroup), cgroups);
      await end();
    });

    await t.step("with little memory, a large program is killed", async () => {
      const large = `${RUN} dd if=/dev/zero of=/dev/null bs=600M count=1`;
      const end = await limitMemory(host, 400);
      assert.equal((await host.try(large)).code, 137);
      await end();
      await host.sh(large);
    });

    await t.step("a full disk takes no file, and the machine's own is never filled", async () => {
      for (const folder of [DATA, HOME]) {
        const write = `head -c 64K /dev/zero >${folder}/more`;
        const end = await fillDisk(host, folder);
        assert.match((await host.try(write)).stderr, /No space left/);
        await end();
        await host.sh(write);
      }
      await assert.rejects(fillDisk(host, "/run/lock"), /none of the host's own disks/);
    });

    await t.step("a folder from tar, then on a new disk, has the same files", async () => {
      await host.sh(`chown 1000 ${FOLDER}/db/rows`);
      const [same, inode, disk] = [await stat("%u %a %s %Y"), await stat("%i"), await stat("%d")];
      await restoreFromTar(host, FOLDER);
      assert.notEqual(await stat("%i"), inode);
      await copyToNewDisk(host, FOLDER, { name: "new", mib: 64 });
      assert.notEqual(await stat("%d"), disk);
      assert.equal(await stat("%u %a %s %Y"), same);
    });

    await t.step("Ctrl-C reaches a command and its children", async () => {
      const script = "trap 'echo interrupted; exit 3' INT; sh -c 'echo step one; exec sleep 200'";
      const { code, stdout } = await pressCtrlC(
        host,
        ["sh", "-c", script],
        (said) => /one/.test(said),
        {
          timeoutMs: 60_000,
        },
      );
      assert.deepEqual([code, stdout], [3, "step one\ninterrupted\n"]);
      await assert.rejects(pressCtrlC(host, ["true"], () => false), /ended before Ctrl-C/);
    });

    await t.step("after a reboot the agent can be first, and the data disk late", async () => {
      await reboot(host, ["agent", "engine"]);
      assert.equal(await host.sh(`ls ${DATA}`), "");
      await host.start("disks");
      assert.equal(await host.sh(`mountpoint -q ${FOLDER}; cat ${FOLDER}/rows`), "precious\n");
    });

    await t.step("the app returns after a power cut", async () => {
      await host.labHost.crash();
      await powerOn(host);
      await until("the wiki", async () => await wiki() === "wiki\n");
    });
  });
});
