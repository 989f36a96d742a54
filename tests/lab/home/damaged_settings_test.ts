import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { checksOf, containersOf, DAMAGES, filesOf } from "../support/home_server/damage.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

const cwd = `${PROJECTS}/shop`;

/** The files that only autolock, WireGuard, automatic failover and an hour of charts bring. */
const RARE_FILES: Readonly<Record<string, readonly string[]>> = {
  h1: ["keys.sealed", "wireguard.json", "day.json.gz"],
  h2: ["lease", "lease-renewal", "wireguard.json"],
  h3: ["witness"],
};

Deno.test("a damaged file of a setting that few use costs no container either", async (t) => {
  await withHomeServer("home-rare", { hosts: 3 }, async (server) => {
    const { started, works } = checksOf(server);
    const h1 = server.host("h1");
    await server.form();
    await h1.writeProject(cwd, {
      services: { db: idleService("rows:/data") },
      volumes: { rows: {} },
    });
    await h1.sh(
      `fleet network wireguard on
      for node in h1 h3; do fleet node update --availability pause $node; done
      fleet up
      for node in h1 h3; do fleet node update --availability active $node; done
      fleet compose exec -T db touch /data/rows
      fleet volume update --copies 2 shop_rows; fleet update --autolock=true
      echo '{}' | gzip >${h1.labHost.layout.dataDir}/day.json.gz`,
      { cwd },
    );
    const key = (await h1.sh("fleet unlock-key -q")).trim();
    for (const host of server.hosts) {
      const names = RARE_FILES[host.name]!;
      await t.step(`${host.name}: ${names.join(" ")}`, async () => {
        for (const [kind, damage] of Object.entries(DAMAGES)) {
          await until(
            `${kind}: the files exist`,
            async () => {
              const files = await filesOf(host);
              return names.every((name) => files.includes(name));
            },
            180_000,
            500,
          );
          const containers = await containersOf(server.host("h2"));
          await host.labHost.stop("agent");
          await host.sh(names.map(damage).join("\n"), { cwd: host.labHost.layout.dataDir });
          const { LocalNodeState, Error } = await started(host);
          assert.equal(LocalNodeState, host === h1 ? "locked" : "active", `${kind}: ${Error}`);
          if (host === h1) await h1.sh(`echo ${key} | fleet unlock`);
          await works(host);
          assert.equal(await containersOf(server.host("h2")), containers, kind);
        }
      });
    }
  });
});
