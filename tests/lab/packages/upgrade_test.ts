/**
 * Tests `fleet upgrade --all` from the last release: first to a build that does not start and is
 * rolled back, then to this version.
 */
import assert from "node:assert/strict";
import { layOutRelease } from "../../../scripts/release.ts";
import { BINARY, withFleetLab } from "../support/fleet_lab.ts";
import { releaseKeys } from "../../support/release_keys.ts";
import { until } from "../../support/until.ts";
import { releasedBinary } from "../support/released.ts";

const GOOD = "0.2.0";
const BROKEN = "0.1.9";

Deno.test("an upgrade continues after a kill, and rolls back a build that does not start", async (t) => {
  const folder = await Deno.makeTempDir({ prefix: "fleet-upgrade-" });
  const releases = `${folder}/releases`;
  const { key, publicKey } = releaseKeys();
  await Deno.writeTextFile(`${folder}/release.pem`, publicKey);
  const release = async (version: string, executable: string) =>
    await layOutRelease({
      output: releases,
      version,
      executables: { [Deno.build.arch]: executable },
      key,
    });
  try {
    const old = await releasedBinary("ee5c4e6");
    await Deno.writeTextFile(
      `${folder}/broken`,
      `#!/bin/sh\n[ "$1" = --version ] && echo "fleet version ${BROKEN}, broken" && exit\necho "a start of the broken build" >&2\nexit 1\n`,
      { mode: 0o755 },
    );
    await release(BROKEN, `${folder}/broken`);
    await release("0.9.0", `${folder}/broken`);
    await release(GOOD, BINARY);
    await withFleetLab("upgrade", 3, async (lab) => {
      // Give every host its own executable, as an installation does.
      const own = (host: string) => `${folder}/${host}/fleet`;
      for (const { name } of lab.lab.hosts) {
        await Deno.mkdir(`${folder}/${name}`);
        await Deno.copyFile(old, own(name));
        await lab.host(name).stop("agent");
        await lab.host(name).startAgent([own(name)], undefined, {
          FLEET_RELEASE_KEY_FILE: `${folder}/release.pem`,
        });
      }
      await lab.form({ managers: 2 });
      const create = ["service", "create", "-q", "-d", "--no-resolve-image", "--replicas", "3"];
      await lab.fleet("h1", ...create, "--name", "web", "busybox", "sleep", "9999");
      await lab.converged("web", 3);
      const containers = async () => (await lab.containers("web")).map(({ id }) => id).sort();
      const before = await containers();
      /** Splits a command from the guide into arguments, and points it at this test's releases. */
      const words = (line: string) => [...line.split(" ").slice(1), "--from", releases];
      const all = words("fleet upgrade --all");
      const versions = async () => {
        const { stdout } = await lab.try(
          "h1",
          ...words("fleet upgrade --all --dry-run"),
          "--version",
          GOOD,
        );
        return stdout;
      };

      await t.step("the plan: workers first, the leader last; nothing is changed", async () => {
        const said = await versions();
        assert.match(said, /^h3 +worker +0\.1\.0 -> 0\.2\.0\nh2 +manager .*\nh1 +leader .*\n/);
        assert.match(said, /Nothing was changed\.\n$/);
      });

      await t.step("an untrusted release is refused and changes nothing", async () => {
        const far = await lab.try("h1", ...all, "--yes", "--version", "0.9.0");
        assert.match(far.stderr, /more than one minor version apart/);
        assert.match(
          (await lab.try("h1", ...all, "--yes", "--version", "7.7.7", "--force")).stderr,
          /has no version 7\.7\.7/,
        );
        const sums = `${releases}/v${GOOD}/RELEASE`;
        const text = await Deno.readTextFile(sums);
        await Deno.writeTextFile(sums, text.replace(/\n./, (c) => c === "\n0" ? "\n1" : "\n0"));
        const unsigned = await lab.try("h1", ...all, "--yes", "--version", GOOD);
        assert.match(unsigned.stderr, /not the release key's signature/);
        await Deno.writeTextFile(sums, text);
        assert.match(await versions(), /h3 +worker +0\.1\.0 ->/);
      });

      await t.step(
        "a build that does not start is rolled back, and ends the upgrade",
        async () => {
          const { code, stderr } = await lab.try("h1", ...all, "--yes", "--version", BROKEN);
          assert.equal(code, 3, stderr);
          assert.match(stderr, /h3: the upgrade to fleet 0\.1\.9 failed, and 0\.1\.0 runs again/);
          assert.match(stderr, /Not upgraded: h2, h1/);
          const log = await Deno.readTextFile(`${lab.host("h3").layout.dataDir}/agent.log`);
          assert.equal(log.match(/a start of the broken build/g)?.length, 3);
          assert.deepEqual(await containers(), before);
        },
      );

      await t.step("the command and the manager that it uses are killed half-way", async () => {
        const child = new Deno.Command(BINARY, {
          args: [...all, "--yes"],
          env: lab.host("h1").env(),
          stdin: "null",
          stdout: "piped",
          stderr: "null",
        }).spawn();
        let said = "";
        for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
          said += text;
          if (!said.includes("h3: 0.1.0 -> 0.2.0\n")) continue;
          child.kill("SIGKILL");
          lab.host("h1").signal("agent", "SIGKILL");
          break;
        }
        await child.status;
        assert.match(said, /\nh3: 0\.1\.0 -> 0\.2\.0\n$/);
        assert.deepEqual(await containers(), before);
        // Restart the agent after it exits, as a service manager would.
        await until("h1's agent is gone", () => lab.host("h1").pid("agent") === undefined);
        await lab.host("h1").startAgent([own("h1")], undefined, {
          FLEET_RELEASE_KEY_FILE: `${folder}/release.pem`,
        });
        // Begin the next step as soon as a leader is elected. The new leader has received no
        // heartbeats yet, so all nodes are still in the state `unknown`.
        await until("a manager leads", async () => (await lab.try("h2", "node", "ls")).code === 0);
      });

      await t.step(
        "another command continues the upgrade, and containers keep running",
        async () => {
          // The upgrade command that was killed earlier may already have started upgrading the next
          // node. In that case, a new upgrade command is refused. Keep retrying, as the error
          // message advises.
          let said = "";
          await until("the upgrade is complete", async () => {
            const { code, stdout } = await lab.try("h2", ...all, "--yes");
            said = stdout;
            return code === 0;
          }, 300_000);
          assert.match(said, /^h3 +worker +0\.2\.0, up to date\n/);
          assert.match(said, /\n(All done|Every node is up to date)\.\n$/);
          await until("all ready", async () => {
            const { stdout } = await lab.try("h1", "node", "ls", "--format", "{{.Status}}");
            return stdout.trim() === "Ready\nReady\nReady";
          });
          assert.deepEqual(await containers(), before);
          assert.match(
            await lab.fleet("h1", ...all),
            /\nEvery node is up to date\.\n$/,
          );
          const trials = await Array.fromAsync(Deno.readDir(`${folder}/h1`));
          assert.deepEqual(trials.map(({ name }) => name).sort(), ["fleet", "fleet.previous"]);
        },
      );
    });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
