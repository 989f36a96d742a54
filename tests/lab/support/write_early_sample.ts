/**
 * Has written the samples of the releases before 0.3.0, whose commands differ from those in
 * `write_sample.ts`. `tests/scenario/releases/early_releases_test.ts` opens them. Needs root:
 *
 *     deno run -A --unstable-http --unstable-net tests/lab/support/write_early_sample.ts COMMIT
 */
import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { withFleetLab } from "./fleet_lab.ts";
import { isBefore, type Release, releasedBinary } from "./released.ts";

const SCRIPT_MS = 300_000;

const INIT = `
mkdir -p sample shop
echo 'a long passphrase' >pass
fleet init --advertise-addr $ADDRESS
fleet join-token -q worker >token`;

/** Two versions of a stack with a secret, a config, a network and a volume. */
const STACK = `
cd shop
echo hush >password
echo hello >page
cat >compose.yaml <<'END'
services:
  web:
    image: busybox:latest
    command: sleep 9999
    init: true
    environment: { WORD: $WORD }
    secrets: [password]
    configs: [page]
    volumes: [db:/db]
secrets: { password: { file: ./password } }
configs: { page: { file: ./page } }
volumes: { db: {} }
END
for word in first second; do
  WORD=$word fleet stack deploy --resolve-image never -c compose.yaml shop
done`;

/** Since ee5c4e6: an account, an image, a backup, and the data that its restore has set aside. */
const DATA = `
write() { until fleet exec shop_web.1 -- sh -c "echo $1 >/db/word"; do sleep 1; done; }
fleet user add ann
mkdir image; echo tiny >image/file; tar -C image -c . | docker -H "$FLEET_DOCKER_HOST" import - tiny:latest
fleet image push tiny:latest
fleet volume repository --password-file pass "$PWD/sample/repository"
write saved; fleet volume backup shop_db
write replaced; fleet volume restore --yes shop_db
write copied`;

const COPY = `
fleet volume update --copies 2 --every 1h shop_db
until grep -rqsx copied "$STANDBY_ENGINE/fleet-volumes"; do sleep 1; done`;

const WIREGUARD = `
fleet network wireguard on`;

const BACKUP = `
fleet backup --passphrase-file pass sample/cluster.backup`;

const PACK = `
cp -a "$DATA" sample/node
mkdir -p sample/engine/fleet-volumes sample/standby/fleet-volumes
[ ! -d "$ENGINE/fleet-volumes" ] || cp -a "$ENGINE/fleet-volumes" sample/engine
[ ! -d "$STANDBY_ENGINE/fleet-volumes" ] || cp -a "$STANDBY_ENGINE/fleet-volumes" sample/standby
tar -C sample -czf "$OUTPUT" --exclude node/backups --exclude node/reserve \\
  --exclude ballast --exclude '*.reserve' --exclude '*.log' .`;

const commit = Deno.args[0] as Release;
assert.ok(isBefore(commit, "b97e407"), "give the commit of a release before 0.3.0");
const binary = await releasedBinary(commit);
const output = fromRoot(`tests/scenario/testdata/release_${commit}.tar.gz`);

await withFleetLab(`sample-${commit}`, 2, async (lab) => {
  const host = lab.host("h1");
  const standby = lab.host("h2");
  const { folder, dataDir } = host.layout;
  const run = async (script: string) => {
    const head = `cd "${folder}"; fleet() { "${binary}" "$@"; }
ADDRESS=${host.address} DATA="${dataDir}" OUTPUT="${output}"
ENGINE="${folder}/docker" STANDBY_ENGINE="${standby.layout.folder}/docker"`;
    const said = await host.exec(["sh", "-exc", head + script], { timeoutMs: SCRIPT_MS });
    assert.equal(said.code, 0, said.stdout + said.stderr);
  };
  await run(INIT);
  if (commit === "a61151d") await run(WIREGUARD);
  await run(STACK);
  if (commit !== "3cc8c55") {
    await run(DATA);
    const token = Deno.readTextFileSync(`${folder}/token`).trim();
    const joined = await standby.exec([binary, "join", "--token", token, host.address]);
    assert.equal(joined.code, 0, joined.stderr);
    await run(COPY);
  }
  await run(BACKUP);
  await host.stop("agent");
  await standby.stop("agent");
  await run(PACK);
}, { binary: [binary] });
