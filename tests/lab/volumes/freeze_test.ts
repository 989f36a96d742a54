/** A freeze on a real engine: the engine does not notice it, and it gives way to people. */
import assert from "node:assert/strict";
import { testEngines } from "@/scripts/fetch_engine.ts";
import { fromRoot } from "@/scripts/run.ts";
import { Lab } from "@/src/adapters/lab_hosts/lab.ts";
import { until } from "../../support/until.ts";

const AGENT = [
  // A lab's host has an environment of its own, so it is told where Deno's cache is.
  "env",
  ...Object.entries(Deno.env.toObject())
    .filter(([name]) => ["HOME", "XDG_CACHE_HOME", "DENO_DIR"].includes(name))
    .map(([name, value]) => `${name}=${value}`),
  ...[Deno.execPath(), "run", "-A", "--quiet", "--cached-only", "--config", fromRoot("deno.json")],
  fromRoot("tests/lab/support/freezing_agent.ts"),
];
const APP = "trap 'exit 0' TERM; while :; do echo row >>/data/rows; usleep 20000; done";
const DOCKER = "docker -H unix:///run/docker.sock";
/** Fails if the app writes within this many seconds. */
const staysStill = (seconds: number): string =>
  `before=$(wc -l </run/data/rows); sleep ${seconds}; [ $(wc -l </run/data/rows) = $before ]`;

Deno.test("a freeze changes no health, and ends when somebody needs the container", async (t) => {
  const lab = await Lab.up({ name: "freeze", hosts: 1, engines: await testEngines() });
  const host = lab.host("h1");
  const docker = async (...args: string[]) => {
    const { code, stdout, stderr } = await host.docker(args);
    assert.equal(code, 0, stderr);
    return stdout.trim();
  };
  const goesOn = (what: string, file: string) =>
    until(what, async () => {
      const grows = `before=$(wc -l <${file}); sleep 0.3; [ $(wc -l <${file}) != $before ]`;
      return (await host.exec(["sh", "-c", grows])).code === 0;
    });
  try {
    // The check spends most of its time running, so a freeze usually has to wait for its end.
    const id = await docker(
      ...["run", "-d", "--network=none", "--volume=/run/data:/data", "--health-retries=1"],
      ...["--health-interval=300ms", "--health-timeout=3s"],
      ...["--health-cmd=usleep 500000; echo ran >>/data/checks", "busybox", "sh", "-c", APP],
    );
    const state = (field: string) => docker("inspect", "-f", `{{.State.${field}}}`, id);
    const whileFrozen = (script: string) => host.exec([...AGENT, script, id]);
    const healthEvents = async (since: number) => {
      const times = [`--since=${since / 1_000}`, `--until=${Date.now() / 1_000}`];
      const actions = await docker("events", ...times, "--format={{.Action}}");
      return actions.split("\n").filter((action) => /health_status|pause/.test(action));
    };
    await until("the app is healthy", async () => await state("Health.Status") === "healthy");
    const healthySince = Date.now();

    await t.step("a check with one try waits for a freeze that outlasts its timeout", async () => {
      const { code, stderr } = await whileFrozen(staysStill(4));
      assert.equal(code, 0, stderr);
      await goesOn("the checks go on", "/run/data/checks");
      assert.deepEqual(await healthEvents(healthySince), []);
    });

    await t.step("the app goes on if the agent is killed", async () => {
      const { code } = await whileFrozen(`${staysStill(1)}; kill -9 $PPID`);
      assert.equal(code, 137);
      await goesOn("the checks go on", "/run/data/checks");
      assert.deepEqual(await healthEvents(healthySince), []);
    });

    await t.step("the next agent thaws if all of the agent's processes are killed", async () => {
      await whileFrozen(
        "kill -9 $(grep -l 'fleet-thaw-[g]uard' /proc/[0-9]*/cmdline | cut -d/ -f3) $PPID",
      );
      assert.equal((await host.exec(["sh", "-ec", staysStill(0.3)])).code, 0);
      await whileFrozen("true");
      await goesOn("the app goes on", "/run/data/rows");
    });

    await t.step("a person's pause ends the freeze, and outlasts the next one", async () => {
      const { stderr } = await whileFrozen(`${DOCKER} pause ${id} >/dev/null & exec sleep 60`);
      assert.match(stderr, /was stopped, paused or changed while its data was read/);
      await until("the app is paused", async () => await state("Status") === "paused");
      assert.equal((await whileFrozen("true")).code, 0);
      assert.equal((await host.exec(["sh", "-ec", staysStill(0.3)])).code, 0);
      await docker("unpause", id);
      await goesOn("the app goes on", "/run/data/rows");
    });

    for (const [verb, exitCode] of [["stop", "0"], ["kill", "137"]]) {
      await t.step(`docker ${verb} ends the freeze, and the app as usual`, async () => {
        await docker("start", id);
        const { stderr } = await whileFrozen(`${DOCKER} ${verb} ${id} >/dev/null & exec sleep 60`);
        assert.match(stderr, /was stopped, paused or changed while its data was read/);
        await until("the app has ended", async () => await state("Status") === "exited");
        assert.equal(await state("ExitCode"), exitCode);
      });
    }
  } finally {
    await lab.down();
  }
});
