/**
 * Replaces the executables in filled clusters of the releases before the last, one at a time.
 * For one release: `FLEET_TEST_RELEASE=89a5b0b deno task test packages/releases`.
 */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { BINARY, type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { beginRequests, contents, type Extra, fill, useStacks } from "../support/old_cluster.ts";
import { OLDER_RELEASES, type Release, releasedBinary, RELEASES } from "../support/released.ts";
import { upgradeOnlyManager } from "../support/single_upgrade.ts";
import { oldRepo } from "../repos/old_repo.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";

const CREATE = "service create -q -d --no-resolve-image --init";
const ONLY = Deno.env.get("FLEET_TEST_RELEASE");

for (const release of OLDER_RELEASES.filter((commit) => !ONLY || commit === ONLY)) {
  Deno.test(`the only manager of release ${release} is upgraded and goes back`, (t) =>
    upgradeOnlyManager(t, release));

  Deno.test(`a cluster of release ${release} is upgraded node by node`, async (t) => {
    await using cleanup = new AsyncDisposableStack();
    const folder = await Deno.makeTempDir({ prefix: "fleet-releases-" });
    cleanup.defer(() => Deno.remove(folder, { recursive: true }));
    await withFleetLab("releases", 3, (lab) => walk(t, lab, release, folder));
  });
}

async function walk(t: Deno.TestContext, lab: FleetLab, release: Release, folder: string) {
  await using cleanup = new AsyncDisposableStack();
  const old = await releasedBinary(release);
  const fleet = (host: string, line: string) => lab.fleet(host, ...line.split(" "));
  const refuses = async (host: string, line: string, sentence: RegExp) => {
    const said = await lab.try(host, ...line.split(" "));
    assert.match(said.stderr, sentence);
    assert.equal(said.code, 1, said.stderr);
  };
  /** Does what `install.sh` and apt do. */
  const install = async (host: string, binary: string) => {
    const path = `${folder}/${host}/fleet`;
    await Deno.mkdir(`${folder}/${host}`, { recursive: true });
    await Deno.copyFile(binary, `${path}.new`);
    await Deno.rename(`${path}.new`, path);
    await lab.host(host).stop("agent");
    await lab.host(host).startAgent([path], undefined, {
      FLEET_RELEASE_KEY_FILE: `${folder}/no-key.pem`,
    });
  };
  const upgrade = async (host: string) => {
    await install(host, BINARY);
    await untilReady(lab);
  };

  for (const { name } of lab.lab.hosts) await install(name, old);
  await form(lab, old);
  const extras: Extra[] = [];
  if (release !== "3cc8c55") extras.push(await oldRepo(lab, cleanup));
  await fill(lab, release, { folder, extras });
  await lab.converged("web", 3);
  const before = await contents(lab, release, extras, old);
  const endRequests = beginRequests(lab);
  cleanup.defer(async () => void await endRequests());

  const isWorkerFirst = OLDER_RELEASES.indexOf(release) % 2 === 1;
  if (isWorkerFirst) await t.step("the worker is replaced first", () => upgrade("h3"));

  await t.step("a new leader refuses new work while a manager is older", async () => {
    await upgrade("h1");
    await until("the new manager leads", async () => {
      const { ManagerStatus } = await lab.get<NodeRow>("h1", "/nodes/h1");
      if (ManagerStatus?.Leader) return true;
      await install("h2", old);
      await untilReady(lab);
      return false;
    }, 180_000);
    await refuses("h1", `${CREATE} busybox true`, /manager h2 has a version .*upgrade --all/);
    await upgrade("h2");
  });

  if (!isWorkerFirst) {
    await t.step("an old worker is not promoted, and gets no new task", async () => {
      await fleet("h1", `${CREATE} --name own --constraint node.hostname==h3 busybox sleep 9999`);
      await refuses("h1", "node promote h3", /node h3 cannot be a manager.*fleet upgrade --all/);
      await until(
        "the task waits",
        async () => /another version of fleet/.test((await lab.tasks("own"))[0]?.Status.Err ?? ""),
      );
      await upgrade("h3");
      await lab.converged("own", 1);
      await fleet("h1", "service rm own");
    });
  }

  await t.step("the cluster refuses to go back before any node changes", async () => {
    await refuses(
      "h1",
      `upgrade --all --yes --force --allow-downgrade --from ${old}`,
      new RegExp(`fleet ${RELEASES[release]} is too old .*Nothing was changed`),
    );
  });

  await t.step("nothing is lost, and no container has restarted", async () => {
    const { written, failed } = await endRequests();
    assert.deepEqual(failed, []);
    assert.notEqual(written.length, 0);
    const stored = (await fleet("h2", "config ls --format {{.Name}}")).split("\n");
    assert.deepEqual(written.filter((name) => !stored.includes(name)), []);
    assert.deepEqual(await contents(lab, release, extras), before);
    await fleet("h1", `backup --inspect --passphrase-file ${folder}/pass ${folder}/old.backup`);
    if (release === "3cc8c55") return;
    await fleet("h1", "domain certificate --rm shop.test");
    const isBackedUp = async () => (await lab.try("h1", "volume", "backup", "rows")).code === 0;
    await until("the volume is backed up", isBackedUp, 120_000);
  });

  await useStacks(t, lab, release);
}

/** Makes h1 and h2 managers, and h3 a worker, with the release's own command line. */
async function form(lab: FleetLab, old: string): Promise<void> {
  const run = async (host: string, line: string): Promise<string> =>
    (await must([old, ...line.split(" ")], { env: lab.host(host).env(), timeoutMs: 120_000 }))
      .trim();
  const { address } = lab.host("h1");
  await run("h1", `init --advertise-addr ${address}`);
  for (const [host, role] of [["h2", "manager"], ["h3", "worker"]] as const) {
    await run(host, `join --token ${await run("h1", `join-token -q ${role}`)} ${address}`);
  }
  await untilReady(lab);
  // The old release then stores snapshots as well as log entries.
  await run("h1", "update --snapshot-interval 30");
}

interface NodeRow {
  readonly Status: { readonly State: string };
  readonly ManagerStatus?: { readonly Leader?: boolean };
}

async function untilReady(lab: FleetLab): Promise<void> {
  await until("all nodes are ready", async () => {
    const nodes = await lab.get<NodeRow[]>("h1", "/nodes");
    return nodes.every(({ Status }) => Status.State === "ready") &&
      nodes.some(({ ManagerStatus }) => ManagerStatus?.Leader);
  }, 60_000);
}
