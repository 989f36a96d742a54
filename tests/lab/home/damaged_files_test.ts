/**
 * Damages each file that a busy node has in its data directory. Only the files of the log may keep
 * the node from starting, so a new file needs no entry here.
 */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { checksOf, containersOf, DAMAGES, filesOf } from "../support/home_server/damage.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

/** A rebuilt log could forget votes and confirmed changes. */
const LOG = ["raft.db", "raft.db-wal"];
const cwd = `${PROJECTS}/shop`;

/** Files are damaged together, except where one could hide the other or is its way back. */
const roundOf = (name: string): string =>
  LOG.includes(name) || name.endsWith("-wal")
    ? name
    : name.endsWith(".spare")
    ? "spares"
    : "others";

Deno.test("a damaged file of the data directory costs no container", async (t) => {
  await withHomeServer("home-damage", { hosts: 2 }, async (server) => {
    const { lab, hosts } = server;
    const [h1, h2] = [server.host("h1"), server.host("h2")];
    const service = (host: HomeHost) => ({
      ...idleService(`${host.name}:/data`, "./settings:/settings:ro"),
      command: ["sh", "-c", "echo up; echo precious >>/data/rows; exec sleep 100000"],
      deploy: { placement: { constraints: [`node.hostname==${host.name}`] } },
    });
    const { started, works } = checksOf(server);
    await server.form();
    await h1.writeProject(cwd, {
      services: { h1: service(h1), h2: service(h2) },
      volumes: { h1: {}, h2: {} },
    });
    await h1.write(`${cwd}/settings`, "a setting");
    await h1.sh("fleet up; fleet restart shop_h1 shop_h2", { cwd });
    await h1.sh("docker tag busybox:latest own:1; fleet image push own:1");
    await h1.sh("echo a-long-passphrase >pass; fleet backup --passphrase-file pass backup");
    // An agent writes some files only when it stops.
    for (const host of hosts) {
      await host.labHost.stop("agent");
      await started(host);
    }
    await works(h2);
    const containers = await Promise.all(hosts.map(containersOf));

    for (const host of hosts) {
      const folder = { cwd: host.labHost.layout.dataDir };
      for (const [round, names] of Map.groupBy(await filesOf(host), roundOf)) {
        await t.step(`${host.name}: ${names.join(" ")}`, async () => {
          for (const [kind, damage] of Object.entries(DAMAGES)) {
            // Only a killed agent leaves write-ahead logs.
            await host.labHost.stop("agent", round.endsWith("-wal") ? "SIGKILL" : "SIGTERM");
            await host.sh("rm -rf ../log; mkdir ../log; cp -a raft.db* ../log || :", folder);
            for (const name of names) {
              await host.sh(`[ ! -e ${name} ] || { ${damage(name)}; }`, folder);
            }
            const { LocalNodeState, Error } = await started(host);
            if (LocalNodeState === "error") {
              assert.ok(LOG.includes(round), `${kind}: ${Error}`);
              assert.match(Error, /raft\.db .*fleet recover/);
              assert.doesNotMatch(Error, /leave --force/);
              await host.labHost.stop("agent");
              await host.sh("rm -f raft.db*; cp -a ../log/* .", folder);
              await started(host);
            }
            await works(host);
            assert.deepEqual(await Promise.all(hosts.map(containersOf)), containers, kind);
          }
          await h1.sh("fleet logs shop; fleet stats");
          if (round !== "others") return;
          const listed = async () => JSON.stringify(await lab.get("h1", "/fleet/problems"));
          await until("a problem is listed", async () => (await listed()).includes("file-rebuilt"));
        });
      }
    }

    await t.step("without its log, the only manager comes back by the advice", async () => {
      await h1.labHost.stop("agent");
      await h1.sh(DAMAGES["garbage"]!(`${h1.labHost.layout.dataDir}/raft.db`));
      await started(h1);
      assert.match((await h1.try("fleet recover")).stdout, /3\. .*"fleet restore FILE"/);
      await h1.sh("fleet leave --force; fleet restore --yes --passphrase-file pass backup");
      await works(h1);
      assert.equal(await containersOf(h1), containers[0]);
    });
  });
});
