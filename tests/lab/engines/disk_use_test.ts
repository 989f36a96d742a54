/** Disks under a new cluster's default settings, with containerd's store and on the oldest engine. */
import assert from "node:assert/strict";
import { testEngines } from "@/scripts/fetch_engine.ts";
import { Engine } from "@/src/adapters/docker/engine.ts";
import { cleanBuildCache } from "@/src/features/images/adapters/image_cleanup.ts";
import type { BuildTime } from "@/src/features/images/core/cleanup.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { readLines } from "@/src/base/lines.ts";
import { until } from "../../support/until.ts";
import { BINARY, withFleetLab } from "../support/fleet_lab.ts";
import { ownClient } from "../support/own_client.ts";

const COMPOSE = `services:
  web: { build: { context: ., args: [WORD] }, stop_grace_period: 0s }
`;
const DOCKERFILE = `FROM busybox:latest
ARG WORD
RUN head -c 5000000 /dev/urandom >/$WORD
CMD ["sleep", "100000"]
`;
/** Writes 4,000 numbered lines of 1 KB each time that /go appears. */
const FLOOD = `echo 0; pad=$(printf %01000d 0); n=0
while sleep 0.1; do rm /go 2>/dev/null && n=$((n+4000)) && seq $((n-3999)) $n | sed "s/^/$pad/"; done`;
/** Backdates the records of the agent's pulls and built images, in the folder $0. */
const AGE = `sed -i -E 's/":[0-9]+/":1/g' "$0"/*pull*.json`;
/** Leaves $1 bytes free in the folder $0. */
const FILL = 'head -c $(($(df -B1 --output=avail "$0" | tail -1) - $1)) /dev/zero >"$0/filler"';

async function shell(host: LabHost, script: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await host.exec(["sh", "-ec", script, ...args], {
    timeoutMs: 180_000,
  });
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

for (const suite of ["sid", "bookworm"] as const) {
  Deno.test(`disks do not fill up by default (${suite})`, async (t) => {
    await withFleetLab("disk-use", 1, async (lab) => {
      const host = lab.host("h1");
      const { folder, dataDir } = host.layout;
      const docker = (...args: string[]) => ownClient(host, folder, ...args);
      const hasContainerd = suite === "sid";
      const root = `${folder}/small`;
      const store = hasContainerd ? `${root}/containerd/daemon` : root;
      await shell(host, 'docker save busybox:latest >"$0/busybox.tar"', folder);
      await Promise.all([host.stop("agent"), host.stop("dockerd")]);
      await shell(host, 'mount -t tmpfs -o size=400m,mode=0700 own "$0"', dataDir);
      await shell(host, 'mkdir -p "$0"; mount -t tmpfs -o size=400m small "$0"', store);
      const features = { "containerd-snapshotter": hasContainerd };
      await host.startEngine({ settings: { "data-root": root, features } });
      await host.startAgent();
      await docker("load", "-i", "busybox.tar");
      await lab.form();

      await t.step("a log is limited, and is followed across its rotations", async () => {
        const create = ["service", "create", "-d", "--no-resolve-image", "--name", "flood"];
        await lab.fleet("h1", ...create, "busybox:latest", "sh", "-c", FLOOD);
        await lab.converged("flood", 1);
        const { id } = (await lab.containers("flood"))[0]!;
        const follow = new Deno.Command(BINARY, {
          args: ["service", "logs", "--raw", "-f", "flood"],
          env: host.env(),
          stdout: "piped",
          signal: AbortSignal.timeout(300_000),
        }).spawn();
        let next = 0;
        const limit = { maxChars: 2_000, tooLong: () => new Error("too long a line") };
        for await (const line of readLines(follow.stdout, limit)) {
          // Engine 20.10 repeats the first lines of a new file.
          if (suite === "bookworm" && Number(line) < next) continue;
          assert.equal(Number(line), next);
          if (next === 60_000) follow.kill();
          else if (next % 4_000 === 0) await docker("exec", id, "touch", "/go");
          next++;
        }
        await follow.status;
        assert.equal(next, 60_001);
        const files = await shell(host, 'cat "$0"/*.log* | wc -c', `${root}/containers/${id}`);
        assert(Number(files) > 40e6 && Number(files) < 51e6, files);
      });

      const inShop = (line: string) =>
        shell(host, `export DOCKER_CONFIG="$0" DOCKER_BUILDKIT=1; cd "$0/shop"; ${line}`, folder);
      await Deno.mkdir(`${folder}/shop`);
      await Deno.writeTextFile(`${folder}/shop/compose.yaml`, COMPOSE);
      await Deno.writeTextFile(`${folder}/shop/Dockerfile`, DOCKERFILE);
      const ids: string[] = [];
      for (const word of ["first", "second", "third"]) {
        await inShop(`WORD=${word} fleet up -d`);
        // The leader watches the new task for longer, and the cleanup counts converged versions.
        await until(
          "the version has converged",
          async () => !(await lab.fleet("h1", "stack", "history", "shop")).includes("deploying"),
        );
        ids.push((await docker("inspect", "-f", "{{.Id}}", "127.0.0.1:2378/shop/web")).trim());
      }
      await inShop("WORD= fleet down");
      await until(
        "only one container is left",
        async () => (await docker("ps", "-aq")).trim().split("\n").length === 1,
      );
      ids.push((await inShop("docker build -q --build-arg WORD=own .")).trim());
      await docker(
        "run",
        "--rm",
        "-v",
        "rows:/d",
        "busybox",
        "sh",
        "-c",
        "head -c 9000000 /dev/zero >/d/x",
      );
      await shell(host, FILL, store, "20000000");

      await t.step("the doctor names what fills the disk", async () => {
        const { stdout } = await lab.try("h1", "doctor");
        assert.match(
          stdout,
          new RegExp(`${store}: 5% free .*; it holds other files .*images \\d+ MB`),
        );
        if (hasContainerd) return;
        assert.match(stdout, /logs \d+ MB \(most: flood\.1\..*volumes 9 MB \(most: rows\)/);
      });

      await t.step("a day later, only the build cache of fleet's builds goes", async () => {
        const steps = async () => {
          type Usage = { BuildCache: { Description: string }[] };
          const { BuildCache } = await lab.get<Usage>("h1", "/system/df");
          return BuildCache.filter(({ Description }) => Description.includes("urandom"));
        };
        assert.equal((await steps()).length, 4);
        const noted = await shell(host, 'cat "$0/images/builds.json"', dataDir);
        const builds = Object.values<BuildTime>(JSON.parse(noted));
        const engine = new Engine(host.layout.engineSocket);
        const nowMs = Date.now() + 25 * 3_600_000;
        await cleanBuildCache(engine, { builds, nowMs }, AbortSignal.timeout(60_000))
          .finally(() => engine.close());
        const left = await steps();
        assert.equal(left.length, 1, `${JSON.stringify(left)} is left after the builds ${noted}`);
      });

      await t.step("and only fleet's image that neither up nor a rollback needs", async () => {
        await host.stop("agent");
        await shell(host, AGE, `${dataDir}/images`);
        // A full disk of the agent brings the next cleanup forward.
        await shell(host, FILL, dataDir, "12000000");
        await host.startAgent();
        await until("a cleanup", async () => (await host.log("agent")).includes("removed images"));
        const has = async (id: string) => (await host.docker(["inspect", id])).code === 0;
        assert.deepEqual(await Promise.all([...ids, "rows"].map(has)), [
          false,
          true,
          true,
          true,
          true,
        ]);
      });
    }, { engines: await testEngines([suite]) });
  });
}
