/** An app with a standby is copied from one moment to one node, and fails over as a whole. */
import assert from "node:assert/strict";
import { copiedSets } from "@/src/core/data/failover/copied_sets.ts";
import { standbyProblems } from "@/src/features/stacks/standby/core/standby_problems.ts";
import { unwantedCopies } from "@/src/features/volumes/standby/core/unwanted_copies.ts";
import { failoverPlan } from "@/src/features/volumes/standby/core/failover_plans.ts";
import { VolumeCopies } from "@/src/features/volumes/standby/leader/make_copies.ts";
import { timeText } from "@/src/model/meta.ts";
import { Cluster, SHOP, STATELESS } from "./standby_cluster.ts";

const prevented = (...Reasons: string[]) => ({ State: "prevented", Reasons });

Deno.test("a standby is ready once one node has the copy and the images, under a lease", async () => {
  const cluster = await new Cluster().up(SHOP);
  assert.deepEqual(cluster.state(), { State: "off" });
  cluster.perform("stack.standby", { name: "s" });
  const Missing = ["copy", "images", "lease"];
  assert.deepEqual(cluster.state(), { State: "preparing", Node: "n2", Missing });
  await cluster.prepare();
  assert.deepEqual(cluster.state(), {
    State: "ready",
    Node: "n2",
    CopiedAt: timeText(cluster.nowMs),
    EveryMs: 60_000,
    Failover: { Kind: "automatic", AfterMs: 48_000 },
  });
  assert.deepEqual(cluster.sets(), ["/srv/files s_db"]);
  assert.deepEqual([...cluster.images], ["n2 x:1"]);
  assert.deepEqual(standbyProblems(cluster.store, cluster.nowMs), []);
});

Deno.test("a later service's data and a new image are covered too", async () => {
  const cluster = await (await new Cluster().up(SHOP)).withStandby();
  await cluster.up({ ...SHOP, logs: "volumes: [logs:/d]" }, "y:1");
  assert.deepEqual(cluster.state()["Missing"], ["copy", "images", "lease"]);
  await cluster.prepare();
  assert.equal(cluster.state()["State"], "ready");
  assert.deepEqual(cluster.sets(), ["/srv/files s_db s_logs"]);
  assert(cluster.images.has("n2 y:1"));
});

Deno.test("the whole app fails over to its standby's node, and gets a new standby", async () => {
  const cluster = await new Cluster().up(SHOP);
  // Without a standby, the services without data would go to n2.
  cluster.set("n2", { Spec: { Availability: "pause" } });
  await cluster.withStandby();
  cluster.set("n2", { Spec: { Availability: "active" } });
  const starts = new Set<string | undefined>();
  cluster.work = ({ NodeID }) => (starts.add(NodeID), "runs");
  await cluster.cutPower();
  assert.equal(cluster.nodes(SHOP), "n3");
  assert(!starts.has("n2"));
  await cluster.prepare();
  const { Node, Failover } = cluster.state();
  assert.deepEqual([Node, Failover], ["n2", { Kind: "no-majority", Down: ["n1"] }]);

  cluster.setNodeState("n1", "ready");
  cluster.set("n2", { Spec: { Availability: "drain" } });
  await cluster.run();
  await cluster.prepare();
  assert.deepEqual([cluster.state()["State"], cluster.state()["Node"]], ["ready", "n1"]);
  assert.equal(cluster.nodes(SHOP), "n3");
});

for (const key of ["web", "db"]) {
  Deno.test(`only a person fails over while ${key} would get older files of its project`, async () => {
    const cluster = await (await new Cluster().up(SHOP)).withStandby();
    const file = { Source: "/work/html", Target: "/html", CopyID: "copy" };
    cluster.write((tx) => {
      tx.create("config", { ID: "copy", Spec: { Name: "copy", Data: "" } });
      const service = tx.byName("service", `s_${key}`)!;
      const template = service.Spec.TaskTemplate!;
      const Configs = [{ ConfigID: "copy", ConfigName: "copy", File: { Name: "/html" } }];
      const ContainerSpec = { ...template.ContainerSpec, Configs };
      tx.update("service", {
        ...service,
        Spec: { ...service.Spec, TaskTemplate: { ...template, ContainerSpec } },
        Originals: { NodeID: "n1", Files: [file] },
        StoredEdits: { NodeID: "n1", Files: [{ ...file, IDs: [], Obstacle: "is too large" }] },
      });
    });
    assert.deepEqual(cluster.state()["Failover"], { Kind: "by-command", Why: "older-files" });
    await cluster.cutPower();
    assert.match(cluster.nodes({ [key]: "" }), /would get an older \/work\/html/);
    const plan = failoverPlan(cluster.store, "s", { nowMs: cluster.nowMs, silent: [] });
    assert.match(JSON.stringify(plan), /Warnings.*would get an older \/work\/html, because it is/);

    const { names } = copiedSets(cluster.store)[0]!;
    cluster.perform("volume.take-over", { name: names[0]!, nodeId: "n2" });
    for (const name of names) cluster.put("n2", name);
    cluster.perform("volume.taken-over", { names: [...names], nodeId: "n2" });
    await cluster.run();
    assert.equal(cluster.nodes(SHOP), "n2");
  });
}

Deno.test("an app without data starts where its images are, with a service that uses its machine", async () => {
  const cluster = await new Cluster().up(STATELESS);
  cluster.set("n2", { Spec: { Availability: "pause" } });
  await cluster.withStandby();
  cluster.set("n2", { Spec: { Availability: "active" } });
  const Failover = { Kind: "automatic", AfterMs: 30_000 };
  assert.deepEqual(cluster.state(), { State: "ready", Node: "n3", EveryMs: 60_000, Failover });
  await cluster.cutPower();
  assert.equal(cluster.nodes(STATELESS), "n3");
  await cluster.prepare();
  await cluster.run();
  assert.equal(cluster.nodes(STATELESS), "n3");
});

Deno.test("a change of leader does not move the standby", async () => {
  const cluster = await (await new Cluster().up(SHOP)).withStandby();
  const before = cluster.store.get("stack", "s")!.Standby;
  cluster.setNodeState("n2", "unknown");
  await cluster.clock.advance(10_000);
  assert.deepEqual(cluster.store.get("stack", "s")!.Standby, before);
});

Deno.test("an image that only the app's engine has is stored first, and a lost one is named", async () => {
  const image = `own@sha256:${"1".repeat(64)}`;
  const cluster = await new Cluster().up(SHOP, image);
  cluster.local.add(image);
  await cluster.withStandby();
  assert.equal(cluster.state()["State"], "ready");
  cluster.lost.add("gone:1");
  await cluster.up(SHOP, "gone:1");
  await cluster.prepare();
  const [problem] = standbyProblems(cluster.store, cluster.nowMs);
  assert.match(problem!.Sentence, /n2 cannot get the image of s_db: no such image/);
  cluster.lost.clear();
  await cluster.prepare();
  assert.equal(cluster.state()["State"], "ready");
});

Deno.test("an app that cannot run elsewhere says why, and does not fail over in part", async () => {
  const cases = {
    device: "devices: [/dev/ttyUSB0]",
    placement: "deploy: {placement: {constraints: [node.hostname==n1]}}",
    files: "volumes: [/mnt/films:/films:ro]",
  };
  for (const [kind, keys] of Object.entries(cases)) {
    const cluster = await (await new Cluster().up({ ...SHOP, odd: keys })).withStandby();
    assert.deepEqual(cluster.state(), prevented(kind));
    await cluster.cutPower();
    assert.match(cluster.nodes({ db: "" }), /there is no automatic failover, because s_odd/);
  }
});

Deno.test("no room, an old node, a lost node, and data that is shared or apart are reasons", async () => {
  const cluster = await new Cluster(["n1", "n2"]).up(SHOP);
  cluster.perform("stack.standby", { name: "s" });
  cluster.perform("volume.copied", { name: "s_db", problem: "full", lacksRoom: true });
  assert.deepEqual(cluster.state(), prevented("no-room"));
  await cluster.prepare();

  await cluster.up({ reader: "volumes: [/srv/files:/d]" }, "x:1", "other");
  assert.deepEqual(cluster.state(), prevented("shared-data"));
  cluster.perform("stack.standby", { name: "other" });
  assert.equal(cluster.state()["State"], "ready");

  cluster.setNodeState("n2", "down");
  assert.deepEqual(cluster.state(), prevented("node-unavailable"));
  cluster.setNodeState("n2", "ready");
  cluster.set("n2", { Stopping: "shutdown" });
  assert.deepEqual(cluster.state(), prevented("node-unavailable"));
  cluster.updateNode("n2", ({ Stopping: _, ...node }) => node);
  const { Description } = cluster.store.get("node", "n2")!;
  cluster.set("n2", { Description: { ...Description, Levels: { volumes: 5 } } });
  assert.deepEqual(cluster.state(), prevented("old-node"));
  cluster.set("n2", { Description: Description! });

  const elsewhere = "deploy: {placement: {constraints: [node.hostname==n2]}}";
  await cluster.up({ logs: `volumes: [logs:/d], ${elsewhere}` });
  assert.deepEqual(cluster.state(), prevented("data-apart"));
});

Deno.test("the state says when a failover needs a person, or another manager", async () => {
  const failoverWith = async (nodes: string[], managers: string[]) =>
    (await (await new Cluster(nodes, managers).up(SHOP)).withStandby()).state()["Failover"];
  const two = ["n1", "n2"];
  assert.deepEqual(await failoverWith(two, two), { Kind: "by-command", Why: "few-nodes" });
  assert.deepEqual(await failoverWith(two, ["n1"]), { Kind: "only-manager", Node: "n1" });
  const noQuorum = { Kind: "by-command", Why: "no-quorum" };
  assert.deepEqual(await failoverWith([...two, "n3"], two), noQuorum);
});

Deno.test("the end of a standby drops its copies, and a volume's own plan counts again", async () => {
  const cluster = await new Cluster().up(SHOP);
  cluster.perform("volume.update", { name: "s_db", plan: { Count: 2 } });
  const waits = () => copiedSets(cluster.store).map(({ plan }) => plan.TakeOverMs);
  await cluster.withStandby();
  assert.deepEqual(waits(), [33_000]);
  const failure = { name: "/srv/files", problem: "full" };
  cluster.perform("volume.copied", failure);
  cluster.perform("stack.standby", { name: "s", off: true });
  assert.deepEqual([cluster.sets(), waits()], [["s_db"], [600_000]]);
  assert.deepEqual(unwantedCopies(cluster.store).map(({ volume }) => volume), ["/srv/files"]);
  assert.equal(cluster.store.get("volume", "/srv/files")!.CopyProblem, undefined);
});

Deno.test("a node that was removed before the first copy keeps its name in the problem", async () => {
  const cluster = await new Cluster().up(SHOP);
  cluster.perform("stack.standby", { name: "s" });
  cluster.updateNode("n1", (node) => (
    { ...node, Description: { ...node.Description, Hostname: "attic" } }
  ));
  cluster.lose("n1");
  cluster.perform("node.remove", { id: "n1", force: true });
  const [problem] = standbyProblems(cluster.store, cluster.nowMs);
  assert.match(problem!.Sentence, /: attic was lost before all data had a copy$/);
  assert.match(problem!.WayOut!, /^bring attic back/);
});

/** Runs the leader's loop of copies, whose reading of the project's files ends with `read`. */
async function copyingWith(read: Promise<void>): Promise<Cluster> {
  const cluster = await new Cluster().up(SHOP);
  cluster.perform("stack.standby", { name: "s" });
  const options = {
    store: cluster.store,
    clock: cluster.clock,
    perform: (method: never, args: never) => Promise.resolve(cluster.perform(method, args)),
    ask: () => Promise.reject(new Error("no answer")),
    refreshStandby: (apps: readonly string[]) => apps.includes("s") ? read : Promise.resolve(),
  };
  const sent = { At: timeText(cluster.nowMs), stepsMs: 0, sizes: [1, 1], frozenMs: 0, workMs: 0 };
  const sender = {
    compare: () => Promise.resolve({ kind: "changed" as const }),
    send: () => Promise.resolve(sent as never),
  };
  new VolumeCopies({ options } as never, sender).start(new AbortController().signal);
  await cluster.clock.advance(20_000);
  return cluster;
}

Deno.test("a copy counts only after the project's files have been read", async () => {
  const reading = Promise.withResolvers<void>();
  const cluster = await copyingWith(reading.promise);
  assert.equal(cluster.state()["CopiedAt"], undefined);
  reading.resolve();
  await cluster.clock.advance(1);
  assert.equal(cluster.state()["CopiedAt"], timeText(cluster.nowMs));
});

Deno.test("files that cannot be read hold up a copy for 30 s at most", async () => {
  const cluster = await copyingWith(new Promise(() => {}));
  await cluster.clock.advance(16_000);
  assert.equal(cluster.state()["CopiedAt"], timeText(cluster.nowMs));
});
