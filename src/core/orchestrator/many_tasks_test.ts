import assert from "node:assert/strict";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { MAX_REPLICAS } from "../../model/services/service.ts";
import { validateServiceSpec } from "../../model/services/validate_service.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import { orchestrate } from "./orchestrate.ts";

const REPLICAS = 7_000;
/**
 * Maximum changes allowed in one pass: the orchestrator's limit of 2,000, plus a margin because a
 * pass may overshoot. A much larger pass could keep the leader from sending its heartbeats.
 */
const MOST_CHANGES = 2_100;

function spec(replicas: number, image = "app:1"): ServiceSpec {
  return {
    Name: "web",
    TaskTemplate: { ContainerSpec: { Image: image } },
    Mode: { Replicated: { Replicas: replicas } },
    UpdateConfig: { Parallelism: 0 },
  };
}

/** Repeats passes until nothing changes. Returns the highest number of changes in one pass. */
function settle(cluster: TestCluster): number {
  let most = 0;
  for (let look = 0; look < 100; look++) {
    const situation = { view: cluster.store, nowMs: cluster.nowMs, newId: () => cluster.newId() };
    const { changes, wakeAtMs } = orchestrate(situation, "web");
    if (changes.length === 0) return most;
    if (changes.length >= 2_000) assert.equal(wakeAtMs, cluster.nowMs, "it goes on at once");
    most = Math.max(most, changes.length);
    cluster.commit(changes);
  }
  throw new Error("the looks do not come to rest");
}

Deno.test("a service of thousands of tasks is created, replaced and removed in many small transactions", () => {
  const cluster = new TestCluster();
  cluster.addNode("n1");
  cluster.addService(spec(REPLICAS));
  assert.ok(settle(cluster) <= MOST_CHANGES);
  assert.equal(cluster.tasks("web").length, REPLICAS);
  cluster.updateService("web", () => spec(REPLICAS, "app:2"));
  assert.ok(settle(cluster) <= MOST_CHANGES);
  const wanted = () =>
    cluster.tasks("web").filter(({ DesiredState }) =>
      DesiredState !== "shutdown" && DesiredState !== "remove"
    );
  assert.equal(wanted().length, REPLICAS);
  assert.ok(wanted().every(({ Spec }) => Spec.ContainerSpec?.Image === "app:2"));
  cluster.updateService("web", () => spec(1, "app:2"));
  assert.ok(settle(cluster) <= MOST_CHANGES);
  assert.equal(wanted().length, 1);
});

Deno.test("more tasks than a leader can handle are refused", () => {
  validateServiceSpec(spec(MAX_REPLICAS));
  assert.throws(() => validateServiceSpec(spec(1_000_000)), /at most 50000 tasks/);
  const job = { MaxConcurrent: 1, TotalCompletions: 1_000_000 };
  assert.throws(
    () =>
      validateServiceSpec(
        { ...spec(1), Mode: { ReplicatedJob: job }, UpdateConfig: undefined } as never,
      ),
    /TotalCompletions: 1000000 are too many/,
  );
});
