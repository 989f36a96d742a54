/**
 * Runs the last release on a node, and packs the stored files as a sample for
 * `tests/scenario/released_files_test.ts`. Needs root, and takes 8 minutes. Run it once for
 * each release, and never write a sample again:
 *
 *     deno task compile && deno run -A --unstable-http --unstable-net tests/lab/support/write_sample.ts
 */
import assert from "node:assert/strict";
import { fromRoot } from "../../../scripts/run.ts";
import { realClock } from "../../../src/adapters/host/real_clock.ts";
import { sleep } from "../../../src/base/clock.ts";
import { DAY_STEP_MS } from "../../../src/model/day_steps.ts";
import { withFleetLab } from "./fleet_lab.ts";
import { LAST_RELEASE, releasedBinary } from "./released.ts";

const SCRIPT_MS = 900_000;

/** Each kind of backup gets its own word, in a volume, a folder and a single file. */
const FILL = `
mkdir -p sample shop/files
echo 'a long passphrase' >pass
fleet init --advertise-addr $ADDRESS
fleet network wireguard on
fleet volume repository --password-file pass "$PWD/sample/repository"
cd shop
echo hush >password
touch state
cat >compose.yaml <<'END'
services:
  web:
    image: busybox:latest
    command: sh -c 'echo "$$WORD runs"; exec sleep 9999'
    init: true
    environment: { WORD: $WORD }
    secrets: [password]
    volumes: [db:/db, ./files:/files, ./state:/state]
  cache:
    image: busybox:latest
    command: sleep 9999
    init: true
    volumes: [cache:/cache]
secrets: { password: { file: ./password } }
volumes: { db: {}, cache: {} }
END
write() {
  fleet exec shop_web.1 -- sh -c "echo $1 | tee /db/word /files/word /state"
  fleet exec shop_cache.1 -- sh -c "echo $1 >/cache/word"
}
echo WORD=first >.env
fleet up --quiet --pull never
write checkpoint
echo WORD=second >.env
fleet up --quiet --pull never --safe
write single; fleet volume backup shop_cache
write several; fleet volume backup shop_db
write stack; fleet stack backup shop
write present
fleet backup --passphrase-file ../pass ../sample/cluster.backup`;

/** Leaves out caches, and the checkpoint's reserve of room. */
const PACK = `
cp -a "$DATA" sample/node
mkdir sample/engine
cp -a "$ENGINE/fleet-volumes" sample/engine
cp -a shop sample
tar -C sample -czf "$OUTPUT" --exclude node/backups --exclude ballast --exclude '*.log' .`;

const binary = await releasedBinary(LAST_RELEASE.commit);
const output = fromRoot(`tests/scenario/testdata/release_${LAST_RELEASE.commit}.tar.gz`);
await withFleetLab("sample", 1, async (lab) => {
  const host = lab.host("h1");
  const { folder, dataDir } = host.layout;
  const engine = (await host.docker(["info", "-f", "{{.DockerRootDir}}"])).stdout.trim();
  const run = async (script: string) => {
    const head = `cd "${folder}"; fleet() { "${binary}" "$@"; }
ADDRESS=${host.address} DATA="${dataDir}" ENGINE="${engine}" OUTPUT="${output}"`;
    const said = await host.exec(["sh", "-exc", head + script], { timeoutMs: SCRIPT_MS });
    assert.equal(said.code, 0, said.stdout + said.stderr);
  };
  await host.stop("agent");
  await host.startAgent([binary]);
  // Only after this time has the agent surely measured a step of the day's charts.
  await Promise.all([run(FILL), sleep(realClock, 1.55 * DAY_STEP_MS)]);
  await host.stop("agent");
  await run(PACK);
});
