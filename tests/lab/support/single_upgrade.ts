/** The only manager of a release, with autolock: its upgrade, and its backup on both versions. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { BINARY, type FleetLab, withFleetLab } from "./fleet_lab.ts";
import { stopUpgraded } from "./old_cluster.ts";
import { loadProxyImage } from "./proxy_image.ts";
import { isBefore, LAST_RELEASE, type Release, releasedBinary } from "./released.ts";

const UI = "127.0.0.1:2380";
const AGENT_ARGS = ["--ui-addr", UI];

const FILL = `
old init --autolock --advertise-addr $ADDRESS
old unlock-key -q >key
echo hush | old secret create word -
old service create -q --no-resolve-image --stop-grace-period 1s --name web --secret word $DOMAIN \\
  --mount source=www,target=/www busybox httpd -f -h /www
old exec web.1 -- sh -c 'echo hello >/www/index.html'
[ "$DOMAIN" ] || exit 0
printf '{"name":"ann","password":"%s"}' "$(old user add -q ann)" >login
old user token create --name script ann >token`;

/** `./fleet` is the installed executable. */
const CHECK = `
[ "$(./fleet exec web.1 -- cat /run/secrets/word /www/index.html | xargs)" = "hush hello" ]
./fleet unlock-key -q | cmp key
./fleet doctor
[ "$DOMAIN" ] || exit 0
get() { curl -fsSm5 --noproxy '*' "$@"; }
[ -s root ] || ./fleet domain root >root
get --cacert root --resolve web.lan:443:$ADDRESS https://web.lan/ | grep hello
get -H "Authorization: Bearer $(cat token)" ${UI}/api/nodes
# A login hashes the password, which takes seconds on a busy machine.
get -m 60 -H 'Origin: http://${UI}' --json @login ${UI}/session`;

export const upgradeOnlyManager = (t: Deno.TestContext, release: Release): Promise<void> =>
  withFleetLab("single", 1, (lab) => walk(t, lab, release));

async function walk(t: Deno.TestContext, lab: FleetLab, release: Release): Promise<void> {
  const host = lab.host("h1");
  const isFirst = release === "3cc8c55";
  const old = await releasedBinary(release);
  const folder = await Deno.makeTempDir({ dir: host.layout.folder });
  const head = `cd "${folder}"; old() { "${old}" "$@"; }; new() { "${BINARY}" "$@"; }
export FLEET_BACKUP_PASSPHRASE='a long passphrase'
ADDRESS=${host.address} DOMAIN='${isFirst ? "" : "--domain web.lan:80"}'\n`;
  const attempt = (script: string) =>
    host.exec(["sh", "-exc", head + script], { timeoutMs: 120_000 });
  const run = async (script: string) => {
    const { code, stdout, stderr } = await attempt(script);
    assert.equal(code, 0, stdout + stderr);
  };
  // The last attempt shows which line fails.
  const works = () =>
    until("all works", async () => (await attempt(CHECK)).code === 0, 30_000, 500)
      .catch(() => run(CHECK));
  const install = async (binary: string) => {
    await host.stop("agent");
    await stopUpgraded(host.layout.dataDir);
    await run(`cp -f "${binary}" fleet`);
    await host.startAgent([`${folder}/fleet`], AGENT_ARGS, {
      FLEET_RELEASE_KEY_FILE: `${folder}/no-key.pem`,
    });
  };

  await install(old);
  if (!isFirst) await loadProxyImage([host]);
  await run(FILL);
  await works();
  await run("old backup old.backup");

  await t.step("it is upgraded and unlocked, and containers stay", async () => {
    // The placeholders of 0.4.0 go.
    const list = ["ps", "-aq", "-f", "label=com.docker.swarm.task.id"];
    const before = await host.docker(list);
    if (release === LAST_RELEASE.commit) {
      await run(`old upgrade --yes --unsigned --from "${BINARY}"; old unlock <key`);
    } else {
      await install(BINARY);
      await run("new unlock <key");
    }
    await works();
    assert.equal((await host.docker(list)).stdout, before.stdout);
  });

  if (isBefore(release, "b97e407")) {
    await t.step("its ingress is as before, and can be enlarged under the proxy", async () => {
      await run("new network inspect ingress | grep -F 10.0.0.0/24");
      await run("new network renumber --yes ingress | grep -F /19");
      await works();
    });
  }

  await t.step("the new version restores the old backup", async () => {
    await run("new leave --force --yes; new restore --yes old.backup");
    await works();
  });

  await t.step("the old backup leads back, and a downgrade does not", async () => {
    const back = await attempt(`new upgrade --yes --force --allow-downgrade --from "${old}"`);
    assert.match(back.stderr, /is too old for .*backup/);
    await run("new leave --force --yes");
    await install(old);
    await run("old restore --yes old.backup");
    await works();
  });
}
