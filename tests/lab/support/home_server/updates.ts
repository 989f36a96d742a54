/** Gives apps a good, a slow and a broken update, and checks the verdicts and the alarms. */
import assert from "node:assert/strict";
import { App, type AppName } from "./apps.ts";
import { APP_KINDS } from "./app_kinds.ts";
import { withHomeServer } from "./home_server.ts";
import { addPhone } from "./phone.ts";
import { LabRegistry } from "../registry.ts";

/** What a safe update says about each app's good releases, and about its broken one. */
const EXPECTED: Readonly<Record<AppName, readonly [good: RegExp, broken: RegExp]>> = {
  "Plex": [/works[^]*answers at port 32400/, /are back[:;] .* no longer listens on port 32400/],
  "Nextcloud": [/works[^]*answers at port 443/, /are back[:;] .* status 500 at port 443/],
  "dump sidecar": [/not checked: notes_dump [^]*notes_web answers/, /are back[:;] notes_web/],
  "Paperless": [/works[^]*is healthy/, /are back[:;] .*unhealthy/],
  "Pi-hole": [/works[^]*listens on ports 53/, /are back[:;] pihole_dns/],
  "Gitea": [/works[^]*gitea_migrate has completed/, /are back[:;] gitea_migrate/],
  "own app": [/works[^]*answers at port 80/, /is back[:;] own_web/],
  // Only a health check could tell that the tunnel's key is wrong.
  "gluetun": [/not checked: gluetun_vpn/, /not checked: gluetun_vpn/],
};

export async function checkUpdates(t: Deno.TestContext, lab: string, names: readonly AppName[]) {
  await withHomeServer(lab, {}, async (server) => {
    await server.form();
    const host = server.host("h1");
    await host.sh("fleet policy set --devices");
    const registry = await LabRegistry.start(host.labHost);
    await using phone = await addPhone(server);
    for (const name of names) {
      await t.step(name, async () => {
        const app = await App.install(host, name, registry);
        const [good, broken] = EXPECTED[name];
        const { name: stack, isPinned, isHandBuilt } = APP_KINDS[name];
        const pull = isPinned || isHandBuilt ? "" : "--pull always";
        await host.sh("fleet up", { cwd: app.folder });
        await app.untilServes("first");
        for (const release of ["good", "slow", "broken"] as const) {
          assert.deepEqual(phone.alarms.filter((text) => text.includes(stack)), []);
          await app.publish(release);
          const timeout = release === "broken" ? 45 : 600;
          const line = `fleet up --safe ${pull} --wait-timeout ${timeout} 2>&1`;
          const { stdout } = await host.try(line, { cwd: app.folder });
          console.log(stdout);
          assert.match(stdout, release === "broken" ? broken : good);
          if (release !== "broken") await app.untilServes(release);
          else if (name !== "gluetun") await app.untilServes("slow");
        }
        await host.sh("fleet down", { cwd: app.folder });
      });
    }
  });
}
