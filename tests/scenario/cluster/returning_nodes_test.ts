/** A node that returns keeps each task that nothing has replaced elsewhere. */
import assert from "node:assert/strict";
import { orchestrate } from "@/src/core/orchestrator/orchestrate.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { isLive } from "@/src/core/orchestrator/slots.ts";
import { StackWorld } from "../../sim/control/stacks/world.ts";
import { DataCluster } from "../../support/data_cluster.ts";
import { OrchestrationChecker } from "../../support/orchestration_checker.ts";

const live = (w: DataCluster): string[] =>
  w.tasks().filter(isLive).map(({ ID, NodeID, Status }) => `${ID} ${NodeID} ${Status.State}`);
const withTemplate = (more: object) => (spec: ServiceSpec): ServiceSpec => (
  { ...spec, TaskTemplate: { ...spec.TaskTemplate, ...more } }
);

/** `db` has its data on h1. */
async function lost(policy: "stay" | "anywhere" = "stay"): Promise<[DataCluster, string[]]> {
  const w = new DataCluster(["h1", "h2"], policy);
  new OrchestrationChecker(w.store);
  w.create("db", ["data"]);
  await w.run();
  const before = live(w);
  w.lose("h1");
  await w.run();
  return [w, before];
}

async function back(w: DataCluster): Promise<string[]> {
  w.setNodeState("h1", "ready");
  await w.run();
  return live(w);
}

Deno.test("a single node keeps the tasks of every mode, and their histories stay clean", async () => {
  const w = new DataCluster(["h1"], "stay");
  new OrchestrationChecker(w.store);
  w.create("web", [], { Mode: { Replicated: { Replicas: 2 } } });
  w.create("db", ["data", "/srv/files"]);
  w.create("all", [], { Mode: { Global: {} } });
  w.create("job", [], { Mode: { ReplicatedJob: {} } });
  w.create("once", []);
  w.change("once", withTemplate({ RestartPolicy: { Condition: "none" } }));
  await w.run();
  const before = live(w);
  for (let round = 0; round < 2; round++) {
    w.lose("h1");
    await w.run();
    assert.match(w.places("db")[0]!, /which is down/);
    assert.deepEqual(await back(w), before);
  }
  assert.equal(w.tasks().length, 6);
});

Deno.test("a task that waits for its data is kept, and a replaced one stops", async () => {
  const [waiting, before] = await lost();
  assert.deepEqual(await back(waiting), before);
  const [moved] = await lost("anywhere");
  const successor = live(moved);
  assert.match(successor.join(), /h2 running/);
  assert.deepEqual(await back(moved), successor);
  assert.equal(moved.tasks()[0]!.Status.State, "shutdown");
});

Deno.test("a task is not kept once its slot has other data, even if no task runs there", async () => {
  const [w, before] = await lost("anywhere");
  w.lose("h2");
  await w.run();
  assert.notDeepEqual(await back(w), before);
  assert.equal(w.tasks()[0]!.Status.State, "shutdown");
});

Deno.test("what a person has ordered meanwhile happens", async () => {
  const orders: ((w: DataCluster) => void)[] = [
    (w) => w.scale("db", 0),
    (w) => w.change("db", withTemplate({ ForceUpdate: 1 })),
    (w) => w.updateNode("h1", (node) => ({ ...node, Spec: { Availability: "drain" } })),
    (w) => w.perform("volume.reset", { name: "data" }),
  ];
  for (const order of orders) {
    const [w, [old]] = await lost();
    order(w);
    await w.run();
    assert.ok(!(await back(w)).includes(old!), String(order));
  }
});

Deno.test("the task that serves during a paused update is kept", async () => {
  const w = new DataCluster(["h1"], "stay");
  w.create("web", []);
  await w.run();
  const before = live(w);
  w.work = ({ Spec }) => Spec.ContainerSpec!.Image === "bad:1" ? "rejected" : "runs";
  w.change("web", withTemplate({ ContainerSpec: { Image: "bad:1" } }));
  await w.run();
  w.lose("h1");
  await w.run();
  assert.deepEqual(await back(w), before);
});

Deno.test("a shutdown that is decided just before the return is refused", async () => {
  const w = new DataCluster(["h1"], "stay");
  w.create("web", []);
  await w.run();
  w.lose("h1");
  const situation = { view: w.store, nowMs: w.nowMs, newId: () => w.newId() };
  const { changes } = orchestrate(situation, w.tasks()[0]!.ServiceID!);
  w.setNodeState("h1", "ready");
  assert.throws(() => w.commit(changes), { kind: "out-of-sequence" });
});

for (const rules of ["compose", "swarm"]) {
  Deno.test(`real agents keep their containers through a cut and a reboot (${rules})`, async () => {
    await using world = await StackWorld.start(2);
    const here = { placement: { constraints: ["node.hostname==n1"] } };
    const services = {
      pinned: { image: "app:1", restart: "always", deploy: here },
      all: { image: "app:1", restart: "always", deploy: { mode: "global" } },
    };
    await world.follow(await world.deploy(JSON.stringify({ "x-fleet-rules": rules, services })));
    const node = world.nodes[0]!;
    const before = node.executor.running();
    assert.equal(before.length, 2);
    const outage = async (end: () => void): Promise<void> => {
      await world.pass(300);
      assert.equal(world.store.get("node", "n1")!.Status.State, "down");
      end();
      await world.pass(60);
      assert.deepEqual([node.executor.running(), world.store.count("task")], [before, 3]);
    };
    node.connected = false;
    await outage(() => node.connected = true);
    node.stop();
    await world.passWhile(node.settled());
    for (const id of before) node.executor.end(id, { code: 255, interrupted: true });
    await outage(() => node.start());
  });
}
