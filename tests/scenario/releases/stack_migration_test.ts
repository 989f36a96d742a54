/** Stacks that 0.2.0 has stored. `../testdata/stacks_0_2_0.ts.txt` has made them, and describes them. */
import assert from "node:assert/strict";
import { forgetSuperseded } from "@/src/core/orchestrator/superseded.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { usedImages } from "@/src/features/images/core/catalogue.ts";
import { stackReconcilers } from "@/src/features/stacks/loops.leader.ts";
import { MAX_STACK_VERSIONS } from "@/src/features/stacks/records/model/stack.ts";
import { unpack } from "@/src/model/project_files/packed_files.ts";
import { type Change, clusterOf } from "@/src/model/view.ts";
import { decodeChanges, encodeChanges } from "../../support/codec.ts";
import { api } from "../cluster_api.ts";
import { migrationSteps } from "../../support/migration.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";

/** The stored objects, and what 0.2.0 has answered. The ids must differ from those of new objects. */
const FIXTURE: {
  objects: [string, { Spec?: { Scope?: string } }][];
  answers: [string, unknown][];
} = JSON.parse(
  Deno.readTextFileSync(new URL("../testdata/stacks_0_2_0.json", import.meta.url))
    .replaceAll("id00000", "old0000"),
);
const VERSIONS = 9;
const REPLACED_PROJECT = "/fleet/stacks/blog/versions/3/project";
const SHOP = "/fleet/stacks/shop";

/** A cluster with the fixture's stacks, whose one manager still has the levels of 0.2.0. */
function oldCluster() {
  const clock = { nowMs: Date.UTC(2026, 0, 1, 0, 1) };
  const { app, store } = api({ leaderNow: () => clock.nowMs });
  const commit = (changes: readonly Change[]) =>
    store.apply(store.index + 1, decodeChanges(encodeChanges(changes)));
  const setLevel = (level: number) => {
    const tx = new Transaction(store, clock.nowMs);
    const Description = { Hostname: "m1", Levels: levelsFor(level) };
    tx.update("node", { ...tx.get("node", "node1")!, Description, Status: { State: "ready" } });
    commit(tx.changes());
  };
  commit(
    FIXTURE.objects.filter(([, { Spec }]) => Spec?.Scope !== "local")
      .map(([table, object]) => ({ op: "create", table, object }) as Change),
  );
  setLevel(2);
  commit([{
    op: "update",
    table: "cluster",
    object: { ...clusterOf(store)!, Levels: levelsFor(2) },
  }]);
  const jobs = stackReconcilers().find(({ name }) => name === "deployments");
  const steps = migrationSteps(store, (run) => {
    const tx = new Transaction(store, clock.nowMs);
    const result = run(tx);
    commit(tx.changes());
    return result;
  });
  /** Migrates until one version is moved. False once nothing is left to do. */
  const migrateOne = (): boolean => !steps.next().done;
  const send = async (method: string, path: string, body?: unknown) => {
    const headers = { "content-type": "application/json" };
    const init = { method, headers, ...(body !== undefined && { body: JSON.stringify(body) }) };
    const response = await app(new Request(`http://fleet${path}`, init));
    return { status: response.status, body: JSON.parse(await response.text() || "null") };
  };
  const ask = async (method: string, path: string, sent?: unknown) => {
    const { status, body } = await send(method, path, sent);
    assert.ok(status < 300, `${method} ${path}: ${status} ${body?.message}`);
    return body;
  };
  const rollback = async (stack: string, From: number) => {
    const { File } = await ask("GET", `/fleet/stacks/${stack}/versions/${From}`);
    return await send("POST", `/fleet/stacks/${stack}/deploy`, { File, From });
  };
  return {
    ...{ clock, store, commit, send, ask, rollback, migrateOne },
    upgrade: () => setLevel(FORMAT),
    migrateAll() {
      while (migrateOne());
    },
    judge() {
      for (const key of jobs!.allKeys(store)) {
        commit(jobs!.reconcile(store, key, clock.nowMs).changes);
      }
    },
    container: (name: string) => store.byName("service", name)!.Spec.TaskTemplate!.ContainerSpec!,
    names: (table: "config" | "secret") =>
      [...store.all(table)].map(({ Spec }) => Spec.Name).sort(),
    /** Oldest first. */
    results: async (stack: string): Promise<(string | undefined)[]> =>
      (await ask("GET", `/fleet/stacks/${stack}/versions?all=1`))
        .map(({ Result }: { Result?: string }) => Result).reverse(),
  };
}

function upgraded() {
  const cluster = oldCluster();
  cluster.upgrade();
  cluster.migrateAll();
  return cluster;
}

Deno.test("migration: every version reads as with 0.2.0", async () => {
  const { send, store } = upgraded();
  for (const [path, body] of FIXTURE.answers) {
    const answer = await send("GET", path);
    if (path === REPLACED_PROJECT) assert.equal(answer.status, 404);
    else assert.deepEqual(answer, { status: 200, body }, path);
  }
  assert.equal(store.count("version"), VERSIONS);
});

Deno.test("migration: a version that exceeds an entry of the log is converted whole", async () => {
  const { store, commit, upgrade, migrateAll, ask, results, names } = oldCluster();
  const File = `services: {web: {image: 'nginx:1'}}\n# ${'"'.repeat(990 * 1024)}`;
  const log = `\n# fleet-deployment-log: {"Warnings":["a remark"],"Output":"built"}`;
  const Labels = {
    [STACK_LABEL]: "big",
    "io.fleet.stack-version": "1",
    "io.fleet.stack-result": "converged",
  };
  const tx = new Transaction(store, 0);
  tx.create("config", {
    ID: "old1",
    Spec: { Name: "big.compose.1", Labels, Data: btoa(File + log) },
  });
  commit(tx.changes());
  upgrade();
  migrateAll();
  assert.equal(store.get("stack", "big")?.Current, "big.1");
  assert.deepEqual(await results("big"), ["converged"]);
  assert.equal((await ask("GET", "/fleet/stacks/big/versions/1/record")).Output, "built");
  for (const version of ["1", "latest"]) {
    assert.ok((await ask("GET", `/fleet/stacks/big/versions/${version}`)).File === File);
  }
  assert.ok(names("config").includes("big.history"));
  for (let count = 0; count < MAX_STACK_VERSIONS; count++) {
    await ask("POST", "/fleet/stacks/big/deploy", {
      File: `services: {web: {image: 'a:${count}'}}`,
    });
  }
  assert.ok(!names("config").includes("big.compose.1"));
});

Deno.test("migration: a version from the dashboard is marked as from an editor", async () => {
  const { store, commit, upgrade, migrateAll, ask } = oldCluster();
  const tx = new Transaction(store, 0);
  for (const [Stack, Author] of [["typed", "eve (dashboard)"], ["sent", "eve"]] as const) {
    const version = { Stack, Number: 1, Time: "", Author, File: "", Warnings: [], Output: "" };
    tx.create("version", { ID: `${Stack}.1`, ...version });
  }
  commit(tx.changes());
  upgrade();
  migrateAll();
  assert.equal((await ask("GET", "/fleet/stacks/typed")).IsOnlyInCluster, true);
  assert.equal((await ask("GET", "/fleet/stacks/sent")).IsOnlyInCluster, undefined);
});

Deno.test("migration: it changes no service, and leaves no old config or project behind", () => {
  const { store, upgrade, migrateAll, names } = oldCluster();
  const services = [...store.all("service")];
  upgrade();
  migrateAll();
  assert.deepEqual([...store.all("service")], services);
  assert.deepEqual(names("config").filter((name) => !/^(shop_page|takeover)/.test(name!)), [
    "blog.history",
    "notes.history",
    "shop.history",
  ]);
  assert.deepEqual(names("secret"), [1, 2, 3].map((n) => `shop_file.${n}.start-sh.0`));
});

Deno.test("migration: a rollback restores the image, the config and the packed file", async () => {
  const { rollback, container, store, results } = upgraded();
  const { status, body } = await rollback("shop", 1);
  assert.deepEqual([status, body.Version], [200, 5], body.message);
  const { Image, Configs, Secrets } = container("shop_web");
  assert.match(Image!, /@sha256:a{64}$/);
  assert.equal(store.get("config", Configs![0]!.ConfigID!)!.Spec.Data, btoa("page a"));
  const packed = Uint8Array.fromBase64(store.get("secret", Secrets![0]!.SecretID!)!.Spec.Data!);
  assert.equal(new TextDecoder().decode(unpack(packed)[0]!.bytes), "echo a");
  const expected = ["converged", "failed", "replaced", "aborted", "deploying"];
  assert.deepEqual(await results("shop"), expected);
});

Deno.test("migration: deploying the newest version again changes no service", async () => {
  for (const [stack, number] of [["shop", 3], ["blog", 4]] as const) {
    const { body } = await upgraded().rollback(stack, number);
    assert.deepEqual(body.Plan.Changes, [], stack);
  }
});

Deno.test("migration: a rollback has the variables of its version, and never a deployer's", async () => {
  const { rollback, container } = upgraded();
  await rollback("blog", 2);
  const { status, body } = await rollback("blog", 3);
  assert.match(`${status} ${body.message}`, /^404 the secret blog.env.2 .* removed or replaced/);
  assert.deepEqual(container("blog_web").Env, ["MODE=mode2", "PW=first"]);
  assert.equal(container("blog_web").Labels!["io.fleet.secret-env"], "PW");
  await rollback("blog", 1);
  assert.equal(container("blog_web").Image, "nginx:0", "the version of 0.1.0");
});

Deno.test("migration: a rollback refuses a packed file that was replaced", async () => {
  const { ask, rollback, store } = upgraded();
  const { ID, Version } = store.byName("secret", "shop_file.1.start-sh.0")!;
  await ask("POST", `/fleet/secrets/${ID}/rotate?version=${Version.Index}`, { Data: btoa("x") });
  const { body } = await rollback("shop", 1);
  assert.match(
    body.message,
    /^the copy of \/start.sh in version 1 of shop was removed or replaced/,
  );
});

Deno.test("migration: a stack that is down returns with the volume of its takeover", async () => {
  const { rollback, container, store, ask } = upgraded();
  const record = [...store.all("config")].find(({ Spec }) => Spec.Name!.startsWith("takeover"))!;
  await ask("DELETE", `/configs/${record.ID}`);
  await rollback("notes", 1);
  assert.deepEqual(container("notes_db").Mounts!.map(({ Source }) => Source), ["0123abcd"]);
});

Deno.test("migration: the leader judges the deployment that was open", async () => {
  const { judge, clock, results, ask } = upgraded();
  judge();
  assert.equal((await results("shop"))[2], "deploying");
  clock.nowMs += 600_000;
  judge();
  const { Reason } = await ask("GET", `${SHOP}/versions/3/record`);
  assert.equal(Reason, "shop_web: did not converge within 600 s");
  assert.deepEqual(await results("notes"), ["converged"]);
});

Deno.test("migration: old configs, files and images stay while a version needs them", async () => {
  const { store, upgrade, migrateOne, ask, clock, names } = oldCluster();
  const page = store.byName("config", "shop_page.v1")!.ID;
  const image = [...store.all("image")].find(({ Digest }) => Digest.endsWith("aaa"))!.ID;
  const kept = () => [
    forgetSuperseded(store, "config", page).length === 0,
    usedImages(store).has(image),
    names("secret").includes("shop_file.1.start-sh.0"),
  ];
  upgrade();
  // Only the kernel's loop runs before the migration has ended.
  do assert.deepEqual(forgetSuperseded(store, "config", page), []); while (migrateOne());
  for (let count = 3; count <= MAX_STACK_VERSIONS; count++) {
    assert.deepEqual(kept(), [true, true, true], `with ${count} versions`);
    clock.nowMs += 1000;
    await ask("POST", `${SHOP}/deploy`, { File: `services: {web: {image: 'nginx:${count}'}}` });
  }
  assert.deepEqual(kept(), [false, false, false]);
});

Deno.test("migration: docker stack rm removes the history", async () => {
  const { ask, store, results } = upgraded();
  const filters = JSON.stringify({ label: [`${STACK_LABEL}=shop`] });
  for (const kind of ["services", "secrets", "configs"]) {
    for (const { ID } of await ask("GET", `/${kind}?filters=${filters}`)) {
      const isThere = kind !== "configs" || store.get("config", ID);
      if (isThere) await ask("DELETE", `/${kind}/${ID}`);
    }
  }
  const stacks: { Name: string }[] = await ask("GET", "/fleet/stacks");
  assert.deepEqual(stacks.map(({ Name }) => Name), ["blog", "notes"]);
  assert.ok([...store.all("deployment")].every(({ Stack }) => Stack !== "shop"));
  assert.equal((await results("blog")).length, 4);
});
