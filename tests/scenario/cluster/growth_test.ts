/**
 * The leader's work for a stack on its own network must not depend on how many others there are.
 * The tests count the objects that it reads, so they do not depend on the machine's speed.
 */
import { equal, ok } from "node:assert/strict";
import { SeededRandom } from "@/src/base/random.ts";
import { silentLogger } from "@/src/base/log.ts";
import { assignmentsOf } from "@/src/core/dispatcher/assignments.ts";
import { findReach } from "@/src/core/dispatcher/reach.ts";
import { NodeInfo } from "@/src/core/scheduler/node_info.ts";
import { compareStates } from "@/src/model/tasks/task_state.ts";
import type { Applied } from "@/src/model/view.ts";
import { networkKeysReconciler } from "@/src/roles/manager/network_keys.ts";
import {
  allocatorReconciler,
  enforcerReconciler,
  orchestratorReconciler,
  reaperReconciler,
  schedulerReconciler,
} from "@/src/roles/manager/reconcilers.ts";
import { TestCluster } from "../../support/test_cluster.ts";

const REPLICAS = 4;
const MAX_ROUNDS = 200;
const LISTS = [
  "all",
  "withKey",
  "tasksOfService",
  "tasksOfNode",
  "waitingTasks",
  "attachedTasks",
] as const;

/** Control loops and assignments, over nodes that each run one task of a stack. */
class Leader {
  readonly cluster = new TestCluster();
  readonly #random = new SeededRandom(1);
  readonly #loops = [
    allocatorReconciler(silentLogger),
    schedulerReconciler(),
    ...[orchestratorReconciler, reaperReconciler, enforcerReconciler, networkKeysReconciler]
      .map((make) => make(this.#random)),
  ].map((reconciler) => ({ reconciler, keys: new Set<string>() }));
  readonly #changedTasks = new Set<string>();
  #reads = 0;

  constructor(stacks: number, readonly publishes = false) {
    const { cluster } = this;
    cluster.store.onApply((changes) => this.#follow(changes));
    for (let i = 0; i < stacks * REPLICAS; i++) cluster.addNode(`n${1_000 + i}`);
    // Lost nodes are the emptiest of all.
    for (let i = 0; i < stacks; i++) cluster.addNode(`lost${i}`, { Status: { State: "down" } });
    for (let i = 0; i <= stacks; i++) {
      cluster.perform("network.create", { spec: { Name: `s${i}` } });
    }
    for (let i = 1; i <= stacks; i++) this.deploy(`s${i}`);
    this.#settle();
    const store = cluster.store as unknown as Record<string, (...args: unknown[]) => unknown>;
    for (const name of [...LISTS, "get"]) {
      const read = store[name]!.bind(store);
      store[name] = (...args) => {
        this.#reads += name === "get" ? 1 : [...read(...args) as Iterable<unknown>].length;
        return read(...args);
      };
    }
  }

  deploy(Name: string): void {
    this.cluster.addService({
      Name,
      Mode: { Replicated: { Replicas: REPLICAS } },
      TaskTemplate: { ContainerSpec: { Image: "x" }, Networks: [{ Target: Name }] },
      EndpointSpec: { Ports: this.publishes ? [{ TargetPort: 80 }] : [] },
    });
  }

  /** Runs `act` and lets the cluster settle. Counts the objects read and the nodes ranked. */
  workOf(act: (leader: Leader) => void): number {
    const { countOf } = NodeInfo.prototype;
    let ranked = 0;
    NodeInfo.prototype.countOf = function (serviceId) {
      ranked++;
      return countOf.call(this, serviceId);
    };
    try {
      this.#reads = 0;
      act(this);
      this.#settle();
      return this.#reads + ranked;
    } finally {
      NodeInfo.prototype.countOf = countOf;
    }
  }

  #follow(changes: readonly Applied[]): void {
    const { store } = this.cluster;
    for (const change of changes) {
      if (change.table === "task") this.#changedTasks.add(change.object.ID);
      for (const { reconciler, keys } of this.#loops) {
        for (const key of reconciler.keysOf(change, store)) keys.add(key);
      }
    }
    findReach(store, changes, (id, part) => part ? this.#reads++ : assignmentsOf(store, id));
  }

  #settle(): void {
    const { cluster } = this;
    for (let round = 0, index = 0; index < cluster.store.index; round++) {
      ok(round < MAX_ROUNDS, "the loops do not come to rest");
      index = cluster.store.index;
      cluster.nowMs += 1_000;
      for (const { reconciler, keys } of this.#loops) {
        for (const key of take(keys)) {
          cluster.commit(reconciler.reconcile(cluster.store, key, cluster.nowMs).changes);
        }
      }
      for (const id of take(this.#changedTasks)) {
        const task = cluster.store.get("task", id);
        if (!task) continue;
        const State = task.DesiredState === "remove" ? "shutdown" : task.DesiredState;
        if (compareStates(task.Status.State, State) < 0) cluster.report(id, { State });
      }
    }
  }
}

function take(keys: Set<string>): string[] {
  const taken = [...keys];
  keys.clear();
  return taken;
}

const ACTS: Record<string, (leader: Leader) => void> = {
  "create a service": (leader) => leader.deploy("s0"),
  "update it": ({ cluster }) =>
    cluster.updateService(
      "s0",
      (spec) => ({ ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: 1 } }),
    ),
  "lose a node": ({ cluster }) => cluster.setNodeState("n1000", "down"),
  "remove the service": ({ cluster }) => cluster.perform("service.remove", { id: "s0" }),
};

Deno.test("the work for one stack is the same in a cluster of ten times the size", () => {
  const [small, large] = [new Leader(25), new Leader(250)];
  for (const [name, act] of Object.entries(ACTS)) {
    const [before, after] = [small.workOf(act), large.workOf(act)];
    ok(before > 100 && after <= 1.1 * before, `${name}: ${before} and ${after} reads`);
  }
});

Deno.test("the work for a stack with a published port grows no faster than the nodes that serve it", () => {
  const [small, large] = [new Leader(5, true), new Leader(20, true)];
  for (const [name, act] of Object.entries(ACTS)) {
    const [before, after] = [small.workOf(act), large.workOf(act)];
    ok(after <= 4 * before, `${name}: ${before} and ${after} reads`);
  }
});

Deno.test("a node that reconnects causes no pass over its replicated services, and no assignments", () => {
  const leader = new Leader(2);
  leader.cluster.addNode("empty");
  leader.workOf(() => {});
  const workFor = (nodeId: string) =>
    leader.workOf(({ cluster }) => {
      cluster.setNodeState(nodeId, "unknown");
      cluster.setNodeState(nodeId, "ready");
    });
  equal(workFor("n1000"), workFor("empty"));
});

Deno.test("a node that reconnects gets its task of a global job", () => {
  const leader = new Leader(1);
  leader.workOf(({ cluster }) => {
    cluster.setNodeState("n1000", "unknown");
    cluster.addService({
      Name: "job",
      Mode: { GlobalJob: {} },
      TaskTemplate: { ContainerSpec: { Image: "x" } },
    });
  });
  equal(leader.cluster.tasks("job").length, REPLICAS - 1);
  leader.workOf(({ cluster }) => cluster.setNodeState("n1000", "ready"));
  equal(leader.cluster.tasks("job").length, REPLICAS);
});
