import assert from "node:assert/strict";
import { SeededRandom } from "@/src/base/random.ts";
import { timeText } from "@/src/model/meta.ts";
import { scalingOf } from "@/src/model/services/scaling.ts";
import type { Service } from "@/src/model/services/service.ts";
import { decideScale, type Load, type Wish } from "./scale.ts";

const NOW = Date.UTC(2026, 0, 1);
const MINUTE = 60_000;

function service(Replicas: number, more: Partial<Service> = {}, labels = {}): Service {
  return {
    ID: "s",
    Version: { Index: 1 },
    CreatedAt: timeText(0),
    UpdatedAt: timeText(0),
    Spec: {
      Name: "web",
      Labels: {
        "fleet.replicas.min": "2",
        "fleet.replicas.max": "10",
        "fleet.target.cpu": "60%",
        ...labels,
      },
      Mode: { Replicated: { Replicas } },
      TaskTemplate: { ContainerSpec: { Image: "web:1" } },
    },
    ...more,
  };
}

/**
 * Makes a scaling decision. `shares` gives each task's CPU usage as a fraction of one CPU. Returns
 * the replica count, the state and the reason.
 */
function decide(of: Service, shares: readonly number[], load: Partial<Load> = {}, nowMs = NOW) {
  const uses = shares.map((share) => ({ cpus: share * 1e9, memory: 0, requests: 0 }));
  const decision = decideScale(of, scalingOf(of.Spec)!, {
    uses,
    wishes: [],
    capacity: (wanted) => wanted,
    ...load,
  }, nowMs);
  const { Scaling, Spec } = decision.service ?? of;
  return [Spec.Mode?.Replicated?.Replicas, Scaling?.State, Scaling?.Reason] as const;
}

Deno.test("more load gives more replicas at once, up to the limits", () => {
  assert.deepEqual(decide(service(2), [0.9, 0.9]), [3, "scaled", "CPU is at 90%, target 60%"]);
  assert.deepEqual(decide(service(2), [0.62, 0.62]), [2, "steady", "CPU is at 62%, target 60%"]);
  assert.deepEqual(decide(service(9), Array(9).fill(1)).slice(0, 2), [10, "scaled"]);
  const [at, state, why] = decide(service(10), Array(10).fill(1));
  assert.deepEqual([at, state], [10, "limited"]);
  assert.match(why ?? "", /needs 17 replicas, but at most 10 are set/);
  // Two of the four tasks have no measurements yet. When scaling up, such tasks count as idle.
  assert.deepEqual(decide(service(4), [0.9, 0.9]).slice(0, 2), [4, "steady"]);
});

Deno.test("the free room on the nodes limits the replicas, and the decision gives this reason", () => {
  assert.equal(decide(service(2), [1, 1], { capacity: () => 3 })[0], 3);
  const [at, state, why] = decide(service(2), [1, 1], { capacity: () => 2 });
  assert.deepEqual([at, state], [2, "full"]);
  assert.match(why ?? "", /needs 4 replicas, but the nodes have no room for more/);
});

Deno.test("fewer replicas need a low load for the whole cool-down", () => {
  const at = (minutesAgo: number, replicas: number): Wish => ({
    atMs: NOW - minutesAgo * MINUTE,
    replicas,
  });
  const idle = Array(8).fill(0.1);
  assert.deepEqual(decide(service(8), idle).slice(0, 2), [8, "waiting"]);
  assert.deepEqual(decide(service(8), idle, { wishes: [at(2, 2)] }).slice(0, 2), [8, "waiting"]);
  assert.deepEqual(decide(service(8), idle, { wishes: [at(3, 2), at(1, 5)] }).slice(0, 2), [
    5,
    "scaled",
  ]);
  assert.deepEqual(decide(service(8), idle, { wishes: [at(3, 2), at(1, 8)] })[0], 8);
  // Six of the eight tasks have no measurements. When scaling down, such tasks count as busy.
  assert.equal(decide(service(8), [0.1, 0.1], { wishes: [at(3, 2)] })[0], 7);
});

Deno.test("after a change, nothing changes before the cool-down is over", () => {
  const changed = service(2, {
    Scaling: {
      State: "scaled",
      Reason: "",
      CheckedAt: timeText(NOW - MINUTE),
      ChangedAt: timeText(NOW - MINUTE),
    },
  });
  const [at, state, why] = decide(changed, [1, 1]);
  assert.deepEqual([at, state], [2, "cooling"]);
  assert.match(why ?? "", /needs 4 replicas, after the cool-down/);
  assert.equal(decide(changed, [1, 1], {}, NOW + 2 * MINUTE)[0], 4);
});

Deno.test("a service that is stopped or has no load figures keeps its number of replicas", () => {
  const problem = "its tasks give no figures: the node is down";
  assert.deepEqual(decide(service(3), [], { problem }), [3, "blind", problem]);
  assert.deepEqual(decide(service(0), []).slice(0, 2), [0, "stopped"]);
});

Deno.test("the resource that needs most replicas decides", () => {
  const of = service(2, {}, { "fleet.target.memory": "50%" });
  const limited: Service = {
    ...of,
    Spec: {
      ...of.Spec,
      TaskTemplate: { ...of.Spec.TaskTemplate, Resources: { Limits: { MemoryBytes: 1_000 } } },
    },
  };
  const { service: next } = decideScale(limited, scalingOf(limited.Spec)!, {
    uses: [{ cpus: 0, memory: 900, requests: 0 }, { cpus: 0, memory: 900, requests: 0 }],
    wishes: [],
    capacity: (wanted) => wanted,
  }, NOW);
  assert.equal(next?.Spec.Mode?.Replicated?.Replicas, 4);
  assert.equal(next?.Scaling?.Change, "from 2 to 4 replicas: memory is at 90%, target 50%");
});

Deno.test("whatever the load does, there is one change per cool-down, within the range", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new SeededRandom(seed);
    let current = service(2);
    let wishes: Wish[] = [];
    let changedAtMs = -Infinity;
    let demand = 1;
    for (let nowMs = NOW; nowMs < NOW + 60 * MINUTE; nowMs += 10_000) {
      if (random.float() < 0.1) demand = random.float() * 12;
      const replicas = current.Spec.Mode!.Replicated!.Replicas!;
      const share = Math.min(1, demand / replicas) * (0.8 + 0.4 * random.float());
      const decision = decideScale(current, scalingOf(current.Spec)!, {
        uses: Array(replicas).fill({ cpus: share * 1e9, memory: 0, requests: 0 }),
        wishes,
        capacity: (wanted) => wanted,
      }, nowMs);
      if (decision.wish) wishes = [...wishes, decision.wish].slice(-20);
      current = decision.service ?? current;
      const next = current.Spec.Mode!.Replicated!.Replicas!;
      assert.ok(next >= 2 && next <= 10);
      if (next === replicas) continue;
      assert.ok(nowMs - changedAtMs >= 3 * MINUTE, `seed ${seed}`);
      changedAtMs = nowMs;
    }
  }
});

Deno.test("replicas that wait for a node of their own are not added to, and go when idle", () => {
  assert.deepEqual(decide(service(3), [2, 2], { waiting: 1 }).slice(0, 2), [3, "full"]);
  const wishes = [{ atMs: NOW - 3 * MINUTE, replicas: 2 }];
  assert.deepEqual(decide(service(4), [0.01], { waiting: 3, wishes }).slice(0, 2), [2, "scaled"]);
});

Deno.test("unknown memory is no reason for fewer replicas", () => {
  const plain = service(8, {}, { "fleet.target.memory": "60%" });
  const TaskTemplate = { ...plain.Spec.TaskTemplate, Resources: { Limits: { MemoryBytes: 1e9 } } };
  const [at, state, why] = decide({ ...plain, Spec: { ...plain.Spec, TaskTemplate } }, [], {
    uses: Array(8).fill({ cpus: 0, memory: undefined, requests: 0 }),
    wishes: [{ atMs: NOW - 10 * MINUTE, replicas: 2 }],
  });
  assert.deepEqual([at, state], [8, "steady"]);
  assert.match(why ?? "", /the memory of its tasks is unknown/);
});
