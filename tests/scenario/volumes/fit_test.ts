/** Plans ask the scheduler's filters before any data moves. */
import assert from "node:assert/strict";
import { moveTargets } from "@/src/core/data/jobs/move_targets.ts";
import { STACK_LABEL } from "@/src/core/data/location/task_data.ts";
import { fitOfApp, misfitText } from "@/src/core/scheduler/fit.ts";
import { dataAdvice } from "@/src/model/data/data_waits.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { DataCluster } from "../../support/data_cluster.ts";

const ON_PROXY = { Networks: [{ Target: "standin" }] };
const PORT: ServiceSpec = {
  EndpointSpec: { Ports: [{ PublishMode: "host", PublishedPort: 80, TargetPort: 80 }] },
};

/** `shop_db` and its volume are on n1, whose engine has the network `proxy`. */
async function shop(template: ServiceSpec["TaskTemplate"], more?: ServiceSpec) {
  const cluster = new DataCluster(["n1"], "stay");
  cluster.updateNode("n1", (node) => ({
    ...node,
    Description: { ...node.Description, Resources: { MemoryBytes: 2 ** 30 } },
  }));
  const Driver = { Name: "external", Options: { name: "proxy", node: "n1" } };
  cluster.write((tx) => tx.create("network", { ID: "standin", Spec: { Name: "in", Driver } }));
  cluster.create("shop_db", ["data"], { Labels: { [STACK_LABEL]: "shop" }, ...more });
  cluster.change("shop_db", (spec) => (
    { ...spec, TaskTemplate: { ...spec.TaskTemplate, ...template } }
  ));
  await cluster.run();
  cluster.join("n2");
  return cluster;
}

function assertRefused(cluster: DataCluster, words: RegExp): void {
  assert.throws(() => cluster.perform("volume.move", { name: "data", to: "n2" }), words);
  assert.deepEqual(moveTargets(cluster.store, "data", "n1"), []);
  const fit = fitOfApp(cluster.store, "shop", cluster.store.get("node", "n2")!);
  assert.match(fit.fits ? "fits" : misfitText(fit), words);
  assert.ok(fitOfApp(cluster.store, "shop", cluster.store.get("node", "n1")!).fits);
}

Deno.test("data stays on the node that has its task's local network", async () => {
  assertRefused(
    await shop(ON_PROXY),
    /shop_db.1 cannot run on n2 \(n2 lacks the network proxy, which is local to n1\): first run fleet network share proxy/,
  );
});

Deno.test("data does not move to a node without room for its task", async () => {
  const cluster = await shop({ Resources: { Reservations: { MemoryBytes: 2 ** 29 } } });
  assertRefused(cluster, /n2 has 0 of 512 MiB memory free/);
});

Deno.test("data does not move to a node on which its task's port is taken", async () => {
  const cluster = await shop({}, PORT);
  cluster.create("other", [], PORT);
  await cluster.run();
  assertRefused(cluster, /port 80\/tcp already in use on n2/);
});

Deno.test("a task whose data is away from its local network names the network", async () => {
  const cluster = await shop({});
  const Driver = { Name: "external", Options: { name: "proxy", node: "n2" } };
  cluster.write((tx) =>
    tx.update("network", { ...tx.get("network", "standin")!, Spec: { Name: "in", Driver } })
  );
  cluster.change("shop_db", (spec) => (
    { ...spec, TaskTemplate: { ...spec.TaskTemplate, ...ON_PROXY } }
  ));
  await cluster.run();
  const [advice] = cluster.tasks().flatMap((task) => dataAdvice(task) ?? []);
  assert.match(advice!.problem, /the network proxy, which is local to n2/);
  assert.equal(advice!.advice, "fleet network share proxy");
});
