/** Runs `fleet import swarm` against the real API routes. */
import assert from "node:assert/strict";
import { clusterOf } from "@/src/model/view.ts";
import { FakeAgent } from "@/cli/testing/fake_agent.ts";
import { runFleet } from "@/cli/testing/fake_environment.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { specOf, world } from "../access/accounts_world.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";

const MANAGER = { Swarm: { ControlAvailable: true } };
const BUILT_IN = ["ingress", "bridge", "host", "none"];
const File = { Name: "/x", UID: "0", GID: "0", Mode: 0o444 };
const inStack = (stack: string) => ({ Labels: { [STACK_LABEL]: stack } });
const network = (Name: string, stack: string) => (
  { Name, Id: `id-${Name}`, Scope: "swarm", Driver: "overlay", ...inStack(stack) }
);
function service(name: string, stack: string, container = {}, networks: string[] = []) {
  const spec = specOf(name, stack, container);
  const Networks = networks.map((one) => ({ Target: `id-${one}` }));
  return { Spec: { ...spec, TaskTemplate: { ...spec.TaskTemplate, Networks } } };
}
const PAGE = { Configs: [{ ConfigID: "old", ConfigName: "shop_page", File }] };
const SHOP = {
  "/networks": [network("shop_back", "shop")],
  "/configs": [{ Spec: { Name: "shop_page", Data: btoa("costs $5"), ...inStack("shop") } }],
  "/secrets": [{ Spec: { Name: "shop_pw", ...inStack("shop") } }],
  "/services": [
    service("shop_web", "shop", PAGE, ["shop_back"]),
    service("shop_db", "shop", { Secrets: [{ SecretID: "old", SecretName: "shop_pw", File }] }),
  ],
};
const BROKEN = { Mounts: [{ Type: "bind", Target: "/x" }] };

async function cluster(objects: Record<string, unknown[]>) {
  const made = await world();
  const names = (table: "service" | "network") =>
    [...made.store.all(table)].filter(({ Spec }) => !BUILT_IN.includes(Spec.Name!))
      .map(({ Spec }) => Spec.Name).sort();
  const run = async (flags: string[] = [], role = "administrator") => {
    await using swarm = new FakeAgent(({ path }) =>
      path === "/info" ? MANAGER : objects[path] ?? []
    );
    await using agent = new FakeAgent(async ({ method, path, body }) => {
      if (path === "/info") return MANAGER;
      if (path === "/networks") return names("network").map((Name) => ({ Name }));
      const { status, text } = await made.as(role)(method, path, body);
      return new Response(text || null, { status });
    });
    const args = ["import", "swarm", "--from", swarm.host, ...flags];
    return await runFleet(args, { host: agent.host, files: { "s/shop_pw": "tulip" } });
  };
  return { ...made, names, run };
}

Deno.test("a stack with a missing secret gets the rest as its second version", async () => {
  const { run, names, root, service } = await cluster(SHOP);
  const first = await run();
  assert.deepEqual([first.code, first.err], [0, ""]);
  assert.match(
    first.out,
    /done: network shop_back\ndone: config shop_page\ndone: service shop_web/,
  );
  assert.equal((await run(["--secret-dir", "s"])).code, 0);
  assert.doesNotMatch((await run()).out, /done/);
  const versions = await root("GET", "/fleet/stacks/shop/versions");
  assert.deepEqual(versions.map(({ Result }: { Result: string }) => Result), [
    "deploying",
    "replaced",
  ]);
  const { Services } = await root("GET", "/fleet/stacks/shop/deployments/2");
  assert.equal(Services.length, 2);

  const web = () => service("shop_web").Spec.TaskTemplate!.ContainerSpec!.Configs;
  const before = web();
  const { File } = await root("GET", "/fleet/stacks/shop/versions/1");
  await root("POST", "/fleet/stacks/shop/deploy", { File, From: 1, Prune: true });
  assert.deepEqual([names("service"), web()], [["shop_web"], before]);
});

Deno.test("a service has the same spec inside and outside a deployment", async () => {
  const container = { Isolation: "default", OpenStdin: true, Env: ["B=2", "A=$1"] };
  const { run, service: stored } = await cluster({
    "/services": [service("odd", "shop", container), service("lone", "no stack", container)],
  });
  assert.equal((await run()).code, 0);
  assert.deepEqual(stored("odd").Spec.TaskTemplate, stored("lone").Spec.TaskTemplate);
  assert.deepEqual(stored("odd").Spec.Labels, inStack("shop").Labels);
});

Deno.test("a refused stack leaves nothing of its own, and blocks no other", async () => {
  const { run, names, store } = await cluster({
    "/networks": [network("blog_own", "blog"), network("blog_proxy", "blog")],
    "/services": [
      service("blog_a", "blog", {}, ["blog_own", "blog_proxy"]),
      service("blog_b", "blog", BROKEN),
      service("shop_web", "shop", {}, ["blog_proxy"]),
      service("lone", ""),
    ],
  });
  const index = store.index;
  const dry = await run(["--dry-run"]);
  assert.deepEqual([dry.code, store.index], [1, index]);
  assert.match(dry.err, /^stack blog would fail; [^\n]*\n$/);
  const { code, err } = await run();
  assert.equal(code, 1);
  assert.match(err, /stack blog has failed; /);
  assert.deepEqual([names("service"), names("network")], [["lone", "shop_web"], ["blog_proxy"]]);
});

Deno.test("a deployer imports only own stacks without access to hosts", async () => {
  const Mounts = [{ Type: "bind", Source: "/etc", Target: "/x" }];
  const { run, names, store } = await cluster({
    "/services": [
      service("blog_web", "blog"),
      service("shop_web", "shop"),
      service("shop2_a", "shop2"),
      service("shop2_b", "shop2", { Mounts }),
    ],
  });
  const { err } = await run([], "deployer");
  assert.match(err, /stack blog has failed: deployer may only[^]*stack shop2 has failed; /);
  assert.deepEqual(names("service"), ["shop_web"]);
  assert.equal(store.get("version", "shop.1")?.Author, "deployer");
});

Deno.test("a stack whose configs exceed one entry of the log is imported", async () => {
  const names = ["shop_a", "shop_b", "shop_c", "shop_d"];
  const Data = btoa("x".repeat(400_000));
  const Configs = names.map((ConfigName) => ({ ConfigName, File: { ...File, Name: ConfigName } }));
  const { run, root } = await cluster({
    "/configs": names.map((Name) => ({ Spec: { Name, Data, ...inStack("shop") } })),
    "/services": [service("shop_web", "shop", { Configs })],
  });
  assert.equal((await run()).err, "");
  assert.match((await root("GET", "/fleet/stacks/shop/versions/1")).File, /external: true/);
});

Deno.test("with an older manager in the cluster, the import changes nothing", async () => {
  const { run, store } = await cluster({
    ...SHOP,
    "/configs": [...SHOP["/configs"], { Spec: { Name: "lone", Data: "eA==" } }],
  });
  const tx = new Transaction(store, 0);
  const [node] = store.all("node");
  tx.update("node", {
    ...node!,
    Description: { ...node!.Description, Levels: levelsFor(FORMAT - 1) },
  });
  tx.update("cluster", { ...clusterOf(store)!, Levels: levelsFor(FORMAT - 1) });
  store.apply(store.index + 1, tx.changes());
  const index = store.index;
  const { code, err } = await run();
  assert.deepEqual([code, store.index], [1, index]);
  assert.match(err, /upgrade it first/);
});
