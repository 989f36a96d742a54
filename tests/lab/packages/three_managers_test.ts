/** `fleet upgrade --all`, typed in the last release, on three managers. */
import assert from "node:assert/strict";
import { capture, type Output } from "@/src/adapters/lab_hosts/process.ts";
import type { StandbyState } from "@/src/model/stacks/standby_state.ts";
import { until } from "../../support/until.ts";
import { BINARY, type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { beginRequests, starts, stopUpgraded } from "../support/old_cluster.ts";
import { CLOCK_STANDBY } from "../support/old_stack.ts";
import { LAST_RELEASE, releasedBinary } from "../support/released.ts";

const HOSTS = ["h1", "h2", "h3"];
const UPGRADE = `upgrade --yes --unsigned --from ${BINARY}`;
const CREATE = "service create -q -d --no-resolve-image --stop-grace-period 1s";
const WEB = `
echo hello | fleet config create page -
fleet ${CREATE} --name web --mode global -p 8080:80 \\
  --config source=page,target=/www/index.html busybox httpd -f -h /www`;
const FAR = `
fleet ${CREATE} --name far --constraint node.hostname==h3 --mount source=rows,target=/rows \\
  busybox sh -c 'echo row >>/rows/all; exec sleep 9999'`;

interface OldCluster {
  readonly lab: FleetLab;
  /** Runs the last release's command line. */
  old(host: string, line: string): Promise<Output>;
  /** Starts the executable that the host has now. */
  start(host: string): Promise<void>;
}

/** Three managers of the last release, on which `script` has run. */
async function withOldCluster(script: string, run: (cluster: OldCluster) => Promise<void>) {
  const binary = await releasedBinary(LAST_RELEASE.commit);
  await using cleanup = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "fleet-three-" });
  cleanup.defer(() => Deno.remove(folder, { recursive: true }));
  await withFleetLab("three", 3, async (lab) => {
    const start = (host: string) =>
      lab.host(host).startAgent([`${folder}/${host}/fleet`], undefined, {
        FLEET_RELEASE_KEY_FILE: `${folder}/no-key.pem`,
      });
    const old = (host: string, line: string) =>
      capture([binary, ...line.split(" ")], { env: lab.host(host).env(), timeoutMs: 300_000 });
    await Promise.all(HOSTS.map(async (host) => {
      await Deno.mkdir(`${folder}/${host}`);
      await Deno.copyFile(binary, `${folder}/${host}/fleet`);
      await lab.host(host).stop("agent");
      await start(host);
    }));
    await lab.form({ managers: 3 });
    const filled = await lab.host("h1")
      .exec(["sh", "-exc", `cd ${folder}; PATH=$PWD/h1:$PATH ${script}`], { timeoutMs: 300_000 });
    assert.equal(filled.code, 0, filled.stdout + filled.stderr);
    try {
      await run({ lab, old, start });
    } finally {
      for (const host of HOSTS) await stopUpgraded(lab.host(host).layout.dataDir);
    }
  });
}

/** Waits until `fleet node ls` has a line such as `h3 Ready Reachable`. */
async function untilNode(lab: FleetLab, line: RegExp): Promise<void> {
  const format = "{{.Hostname}} {{.Status}} {{.ManagerStatus}}";
  await until(`a node is ${line}`, async () => {
    const { stdout } = await lab.try("h1", "node", "ls", "--format", format);
    if (!line.test(stdout)) throw new Error(stdout);
    return true;
  }, 90_000);
}

async function untilStandbyCopied(lab: FleetLab, sinceMs: number): Promise<void> {
  await until("the standby has a copy and a lease", async () => {
    const standby = await lab.get<StandbyState>("h1", "/fleet/stacks/clock/standby");
    const isReady = standby.State === "ready" && standby.Failover.Kind === "automatic";
    if (isReady && Date.parse(standby.CopiedAt!) > sinceMs) return true;
    throw new Error(JSON.stringify(standby));
  }, 180_000);
}

Deno.test("under a client's writes, nothing restarts, no lease ends and nothing fails over", () =>
  withOldCluster(WEB + CLOCK_STANDBY, async ({ lab, old }) => {
    await lab.converged("web", 3);
    await untilStandbyCopied(lab, 0);
    const { host: home } = (await lab.containers("clock_app"))[0]!;
    const { dataDir } = lab.host(home).layout;
    const read = async () => ({
      containers: [await starts(lab, "web"), await starts(lab, "clock_app")],
      lease: await Deno.readTextFile(`${dataDir}/lease`),
    });
    const before = await read();
    const endRequests = beginRequests(lab);

    const upgrade = await old("h1", `${UPGRADE} --all`);
    const endedAtMs = Date.now();
    const next = await lab.tryWith("h1", ["config", "create", "next", "-"], "x");
    const { written, failed } = await endRequests();
    assert.equal(upgrade.code, 0, upgrade.stdout + upgrade.stderr);
    assert.equal(next.code, 0, next.stderr);
    assert.deepEqual(failed, []);
    assert.notEqual(written.length, 0);
    const stored = (await lab.fleet("h3", "config", "ls", "--format", "{{.Name}}")).split("\n");
    assert.deepEqual(written.filter((name) => !stored.includes(name)), []);

    await untilStandbyCopied(lab, endedAtMs);
    assert.deepEqual(await read(), before);
    assert.doesNotMatch(await Deno.readTextFile(`${dataDir}/agent.log`), /has renewed the lease/);
  }));

Deno.test("a manager that was off holds up nobody, and returns with its apps", (t) =>
  withOldCluster(FAR, async ({ lab, old, start }) => {
    const fleet = (line: string) => lab.try("h1", ...line.split(" "));
    const rows = async () => (await fleet("exec far.1 -- cat /rows/all")).stdout;
    await lab.converged("far", 1);

    await t.step("while the managers differ, new work is refused with one sentence", async () => {
      assert.equal((await old("h1", UPGRADE)).code, 0);
      await untilNode(lab, /h1 Ready/);
      const { code, stderr } = await fleet("policy set --moves-per-minute 7");
      assert.match(stderr, /manager h[23] .* too old for new work: .*\(fleet upgrade --all\)\n$/);
      assert.equal(code, 1);
      assert.match((await fleet("doctor")).stdout, /takes no new work/);
      assert.match((await fleet("status")).stdout, /fleet upgrade --all/);
    });

    await t.step("the others finish without it, and work", async () => {
      await lab.host("h3").crash();
      await untilNode(lab, /h3 Down/);
      // `--all` restarts no manager that the majority needs.
      const { code, stderr } = await old("h2", UPGRADE);
      assert.equal(code, 0, stderr);
      const create = `${CREATE} --name new --mode global busybox sleep 9999`;
      await until("work is taken", async () => (await fleet(create)).code === 0, 90_000);
    });

    await t.step("it returns, runs its app, and gets no new task", async () => {
      await lab.host("h3").boot();
      await lab.host("h3").startEngine();
      await start("h3");
      await untilNode(lab, /h3 Ready Unreachable/);
      await until("its app runs", async () => await rows() === "row\nrow\n", 90_000);
      await until("the new task waits", async () => {
        const errors = (await lab.tasks("new")).map(({ Status }) => Status.Err);
        return /another version of fleet/.test(errors.join());
      });
      const { stdout } = await fleet("doctor");
      assert.match(stdout, /h3.* does not count as a manager[^]*fleet upgrade --all/);
      assert.doesNotMatch(stdout, /check that the firewall/);
      const change = await fleet("service update -d --env-add A=1 far");
      assert.match(change.stderr, /h3 .* too old for a change of far/);
    });

    await t.step("its crashed app starts again", async () => {
      await lab.host("h3").docker(["kill", (await lab.containers("far"))[0]!.id]);
      await until("its app runs", async () => await rows() === "row\nrow\nrow\n", 90_000);
    });

    await t.step("the one command makes it a manager again", async () => {
      const before = await starts(lab, "far");
      await lab.fleet("h1", ...`${UPGRADE} --all`.split(" "));
      await untilNode(lab, /h3 Ready (Reachable|Leader)/);
      await lab.converged("new", 3);
      assert.deepEqual(await starts(lab, "far"), before);
    });
  }));
