/** Under Docker Compose, the home server's apps and their updates are what their names say. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { REGISTRY_NAME, SLOW_SECONDS } from "../support/home_server/app_kinds.ts";
import { App, type AppName, type Release } from "../support/home_server/apps.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";
import { LabRegistry } from "../support/registry.ts";

/** Runs a script in the app's folder, and returns its output without the last line break. */
type Shell = (script: string) => Promise<string>;
type Check = (sh: Shell, host: HomeHost) => Promise<unknown>;

const prints = (script: string, expected: RegExp): Check => (sh) =>
  until(`${script} prints ${expected}`, async () => expected.test(await sh(script)), 120_000, 250);
const state = (service: string, field: string) =>
  `docker inspect -f '{{${field}}}' $(docker compose ps -aq ${service})`;
const sql = (query: string) => `docker compose exec -T db /pg/psql -h /tmp -qtAc '${query}'`;
const restarts = (service: string) => prints(state(service, ".RestartCount"), /^[1-9]/);

/** What shows each app's nature, once a release has been started. */
const CHECKS: Readonly<Record<AppName, Partial<Record<Release, Check>> & { broken: Check }>> = {
  "Gitea": {
    good: prints(
      `${sql("select * from runs")}; grep -m 1 -o 'gitea:.*' compose.yaml`,
      /^first\ngood\ngitea:1.1.0$/,
    ),
    broken: prints(sql("select count(*) from issues"), /^10$/),
  },
  "Paperless": {
    first: async (sh, host) => {
      await sh("echo scan >inbox/bill");
      await prints("find inbox media -type f", /^media\/bill$/)(sh, host);
    },
    slow: prints(state("web", ".State.Health.Status"), /unhealthy/),
    broken: prints(state("web", ".State.Health.Status"), /unhealthy/),
  },
  "Plex": {
    broken: prints(`docker compose top; ${state("plex", ".RestartCount")}`, /s6-supervise[^]*\n0$/),
  },
  "Nextcloud": {
    first: prints(
      "curl -s 127.0.0.1:8443; curl -s https://127.0.0.1:8443 || echo $?",
      /plain HTTP[^]*60$/,
    ),
    broken: prints("curl -sk -w ' %{http_code}' https://127.0.0.1:8443", /^broken 500$/),
  },
  "gluetun": {
    first: prints("docker compose exec -T client ip route get 192.0.2.1", /dev tun0/),
    broken: prints("docker compose exec -T vpn wg show tun0 transfer", /\s0\s+\d+$/),
  },
  "Pi-hole": {
    first: prints(`getent hosts ${REGISTRY_NAME}`, /^10\./),
    broken: prints("docker compose pull 2>&1 || echo failed", /lookup registry\.lan[^]*failed$/),
  },
  "dump sidecar": {
    first: async (sh, host) => {
      await restarts("dump")(sh, host);
      await prints("cat dumps/notes.sql", /precious/)(sh, host);
    },
    broken: restarts("web"),
  },
  "own app": { first: prints("docker images -q own-base", /./), broken: restarts("web") },
};

async function tryReleases(host: HomeHost, name: AppName, registry: LabRegistry): Promise<void> {
  const app = await App.install(host, name, registry);
  const options = { cwd: app.folder };
  const sh: Shell = async (script) => (await host.sh(script, options)).trimEnd();
  for (const release of ["first", "good", "slow", "broken"] as const) {
    if (release !== "first") {
      await app.publish(release);
      await sh("docker compose pull --ignore-pull-failures");
    }
    const beganMs = performance.now();
    const { code, stderr } = await host.try("docker compose up -d --pull never", options);
    // Only Gitea's migration makes Compose wait, and see a failure.
    assert.equal(code !== 0, name === "Gitea" && release === "broken", stderr);
    await CHECKS[name][release]?.(sh, host);
    if (release === "broken") assert.equal(await app.visit(), undefined);
    else await app.untilServes(release);
    if (release === "slow") assert(performance.now() - beganMs >= SLOW_SECONDS * 1_000);
  }
  await sh("docker compose down");
}

Deno.test("the apps of the home server", async (t) => {
  await withHomeServer("home-apps", {}, async (server) => {
    const host = server.host("h1");
    const registry = await LabRegistry.start(host.labHost);
    for (const name of Object.keys(CHECKS) as AppName[]) {
      await t.step(name, () => tryReleases(host, name, registry));
    }
  });
});
