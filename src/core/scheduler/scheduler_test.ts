import assert from "node:assert/strict";
import { Transaction } from "../store/transaction.ts";
import fc from "fast-check";
import { MemoryStore } from "../store/memory_store.ts";
import type { Node } from "../../model/nodes/node.ts";
import type { Service } from "../../model/services/service.ts";
import type { TaskSpec } from "../../model/services/service_spec.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { TaskState } from "../../model/tasks/task_state.ts";
import { timeText } from "../../model/meta.ts";
import type { Change } from "../../model/view.ts";
import { awaitedBy } from "../../model/services/dependencies.ts";
import { RULES_LABEL } from "../../model/stacks/compose_labels.ts";
import { type Candidate, isBetter, NodeHeap } from "./node_heap.ts";
import { NodeInfo } from "./node_info.ts";
import { schedule, Scheduler } from "./scheduler.ts";
import { FEATURES } from "../../wiring/features.ts";

const NOW = Date.UTC(2026, 0, 1);
const META = { Version: { Index: 0 }, CreatedAt: timeText(NOW), UpdatedAt: "" };

function node(ID: string, more: Partial<Node> = {}): Change {
  const object: Node = {
    ...META,
    ID,
    Spec: {},
    Role: "worker",
    Status: { State: "ready" },
    Description: { Resources: { NanoCPUs: 2e9, MemoryBytes: 1e9 } },
    ...more,
  };
  return { op: "create", table: "node", object };
}

function task(ID: string, Spec: TaskSpec = {}, more: Partial<Task> = {}): Change {
  const object: Task = {
    ...META,
    ID,
    Spec,
    ServiceID: "s",
    SpecVersion: { Index: 1 },
    Status: { State: "pending" },
    DesiredState: "running",
    ...more,
  };
  return { op: "create", table: "task", object };
}

function storeOf(...changes: Change[]): MemoryStore {
  const store = new MemoryStore(FEATURES);
  store.apply(1, changes);
  return store;
}

/**
 * Formats each change as `task>node` for an assigned task, and otherwise as `task: reason` or
 * `task: state`.
 */
function decisions(changes: readonly Change[]): string[] {
  return changes.map((change) => {
    const { ID, NodeID, Status } = (change as { object: Task }).object;
    return Status.State === "assigned" ? `${ID}>${NodeID}` : `${ID}: ${Status.Err ?? Status.State}`;
  });
}

const cpus = (n: number): TaskSpec => ({ Resources: { Reservations: { NanoCPUs: n * 1e9 } } });

Deno.test("a pending task is placed, and one that is no longer wanted ends", () => {
  const store = storeOf(node("a"), task("t1"), task("t2", {}, { DesiredState: "shutdown" }));
  assert.deepEqual(decisions(schedule(store, NOW).changes), ["t2: shutdown", "t1>a"]);
});

Deno.test("a placement reserves resources only once the store has it", () => {
  const store = storeOf(node("a"), task("t1", cpus(2)));
  const scheduler = new Scheduler();
  scheduler.resync(store);
  const first = scheduler.schedule(store, NOW);
  assert.deepEqual(scheduler.schedule(store, NOW), first);
  store.onApply((changes) => scheduler.apply(changes));
  store.apply(2, first.changes);
  store.apply(3, [task("t2", cpus(1))]);
  assert.deepEqual(decisions(scheduler.schedule(store, NOW).changes), [
    "t2: no suitable node (1 node has 0 of 1 CPUs free): insufficient resources on 1 node",
  ]);
});

Deno.test("a task's resources are free when the task has stopped, not when its desired state is shutdown", () => {
  const running = (DesiredState: Task["DesiredState"], State: Task["Status"]["State"]) =>
    task("old", cpus(2), { NodeID: "a", DesiredState, Status: { State } });
  const waits = storeOf(node("a"), running("shutdown", "running"), task("new", cpus(1)));
  assert.match(decisions(schedule(waits, NOW).changes)[0]!, /no suitable node/);
  const stopped = storeOf(node("a"), running("shutdown", "shutdown"), task("new", cpus(1)));
  assert.deepEqual(decisions(schedule(stopped, NOW).changes), ["new>a"]);
});

Deno.test("only a successor that waits for its predecessor may use its resources", () => {
  const old = task("old", cpus(2), { NodeID: "a", Status: { State: "running" } });
  const store = (DesiredState: "ready" | "running") =>
    storeOf(node("a"), old, task("new", cpus(2), { Replaces: "old", DesiredState }));
  assert.deepEqual(decisions(schedule(store("ready"), NOW).changes), ["new>a"]);
  assert.match(decisions(schedule(store("running"), NOW).changes)[0]!, /no suitable node/);
});

Deno.test("a waiting successor gets its predecessor's named resources", () => {
  const gpus = ["a", "b", "c"].map((Value) => ({ NamedResourceSpec: { Kind: "gpu", Value } }));
  const Description = { Resources: { NanoCPUs: 4e9, GenericResources: gpus } };
  const two: TaskSpec = {
    Resources: {
      Reservations: {
        GenericResources: [{ DiscreteResourceSpec: { Kind: "gpu", Value: 2 } }],
      },
    },
  };
  const store = storeOf(node("n1", { Description }), task("old", two));
  store.apply(store.index + 1, schedule(store, NOW).changes);
  const old = store.get("task", "old")!;
  assert.deepEqual(old.GenericResources, gpus.slice(0, 2));
  const next = task("new", two, { DesiredState: "ready", Replaces: "old" });
  store.apply(store.index + 1, [next]);
  const [change] = schedule(store, NOW).changes;
  assert.deepEqual((change as { object: Task }).object.GenericResources, gpus.slice(0, 2));
});

Deno.test("a task that must leave its node goes to the preferred node, or to any other", () => {
  const old = task("old", {}, {
    NodeID: "a",
    Status: { State: "running" },
    Relocate: { At: timeText(NOW - 1_000), To: "c" },
  });
  const successor = task("new", {}, { Replaces: "old", PreferredNodeID: "c" });
  const nodes = [node("a"), node("b"), node("c")];
  assert.deepEqual(decisions(schedule(storeOf(...nodes, old, successor), NOW).changes), ["new>c"]);
  const paused = node("c", { Spec: { Availability: "pause" } });
  assert.deepEqual(
    decisions(schedule(storeOf(nodes[0]!, nodes[1]!, paused, old, successor), NOW).changes),
    ["new>b"],
  );
});

Deno.test("a node where the service fails repeatedly comes last", () => {
  const failed = Array.from({ length: 5 }, (_, i) =>
    task(`f${i}`, {}, {
      NodeID: "a",
      DesiredState: "shutdown",
      Status: { State: "failed", AppliedAt: timeText(NOW - 60_000) },
    }));
  const busy = task("other", {}, { NodeID: "b", Status: { State: "running" } });
  const store = storeOf(node("a"), node("b"), ...failed, busy, task("new"));
  assert.deepEqual(decisions(schedule(store, NOW).changes), ["new>b"]);
  assert.deepEqual(decisions(schedule(store, NOW + 10 * 60_000).changes), ["new>a"]);
});

Deno.test("a node that lacks a bound path is avoided for a while, with the reason", () => {
  const bound = { ContainerSpec: { Mounts: [{ Type: "bind", Source: "/srv/a", Target: "/a" }] } };
  const refused = (id: string, NodeID: string) =>
    task(id, bound, {
      NodeID,
      DesiredState: "shutdown",
      Status: {
        State: "rejected",
        AppliedAt: timeText(NOW - 1_000),
        Fault: { Path: "/srv/a" },
      },
    });
  const two = storeOf(node("a"), node("b"), refused("t1", "a"), task("new", bound));
  assert.deepEqual(decisions(schedule(two, NOW).changes), ["new>b"]);
  const none = storeOf(
    ...[node("a"), node("b"), refused("t1", "a"), refused("t2", "b"), task("new", bound)],
  );
  assert.deepEqual(decisions(schedule(none, NOW).changes), [
    "new: no suitable node (2 nodes lack the path /srv/a)",
  ]);
  assert.deepEqual(decisions(schedule(none, NOW + 5 * 60_000).changes), ["new>a"]);
  // A restore of the folder, or of the folder around it, ends the wait.
  for (
    const [ID, agoMs, expected] of [["/srv/a", 0, true], ["/srv", 0, true], [
      "/srv/a",
      2_000,
      false,
    ]] as const
  ) {
    const store = storeOf(node("a"), refused("t1", "a"), task("new", bound));
    const tx = new Transaction(store, NOW);
    tx.create("volume", { ID, Places: [{ NodeID: "a", UsedAt: timeText(NOW - agoMs) }] });
    store.apply(store.index + 1, tx.changes());
    assert.equal(decisions(schedule(store, NOW).changes).includes("new>a"), expected);
  }
  const other = { ContainerSpec: { Mounts: [{ Type: "bind", Source: "/srv/b", Target: "/a" }] } };
  const unconcerned = storeOf(node("a"), refused("t1", "a"), task("new", other));
  assert.deepEqual(decisions(schedule(unconcerned, NOW).changes), ["new>a"]);
});

Deno.test("under Compose's rules, a missing path is tried again after as long as it has been missing", () => {
  const bound = { ContainerSpec: { Mounts: [{ Type: "bind", Source: "/usb/a", Target: "/a" }] } };
  const ServiceAnnotations = { Labels: { "io.fleet.rules": "compose" } };
  const cases = [[[0], 10], [[45, 20, 0], 45], [[500, 0], 300], [[86_400, 0], 10]] as const;
  for (const [secondsAgo, pauseSeconds] of cases) {
    const refused = secondsAgo.map((ago) =>
      task(`t${ago}`, bound, {
        NodeID: "a",
        DesiredState: "shutdown",
        Status: {
          State: "rejected",
          AppliedAt: timeText(NOW - ago * 1_000),
          Fault: { Path: "/usb/a" },
        },
      })
    );
    const store = storeOf(node("a"), ...refused, task("new", bound, { ServiceAnnotations }));
    const dueMs = NOW + pauseSeconds * 1_000;
    assert.equal(schedule(store, dueMs - 1).wakeAtMs, dueMs);
    assert.deepEqual(decisions(schedule(store, dueMs).changes), ["new>a"]);
  }
});

Deno.test("a node's long reason for a failure does not hold up the leader", () => {
  const Source = "/data" + "/{{.Service.Name}}".repeat(4) + "/x";
  const bound = { ContainerSpec: { Mounts: [{ Type: "bind", Source, Target: "/x" }] } };
  const Fault = { Path: `/data${"/".repeat(400)}` };
  const failed = {
    NodeID: "a",
    Status: { State: "failed" as const, Fault, AppliedAt: timeText(NOW) },
  };
  const store = storeOf(node("a"), task("t1", bound, failed), task("t2", bound));
  const startedMs = performance.now();
  assert.deepEqual(decisions(schedule(store, NOW).changes), ["t2>a"]);
  assert(performance.now() - startedMs < 2_000);
  const lacks = { ...failed, Status: { ...failed.Status, Fault: { Path: "/data/a/b/c/d/x" } } };
  const lacking = storeOf(node("a"), task("t1", bound, lacks), task("t2", bound));
  assert.match(
    decisions(schedule(lacking, NOW).changes)[0]!,
    /^t2: no suitable node \(1 node lacks/,
  );
});

Deno.test("a task only goes to engines with all features that it needs, with the reason", () => {
  const engine = (ID: string, EngineVersion: string) =>
    node(ID, { Description: { Engine: { EngineVersion } } });
  const part: TaskSpec = {
    ContainerSpec: {
      Mounts: [{ Type: "volume", Source: "v", Target: "/v", VolumeOptions: { Subpath: "a" } }],
      Healthcheck: { StartInterval: 1e9 },
    },
  };
  const old = [engine("a", "20.10.24+dfsg1"), engine("b", "25.0.5")];
  assert.deepEqual(decisions(schedule(storeOf(...old, task("t", part)), NOW).changes), [
    "t: no suitable node (engine too old for a volume's subpath on 2 nodes, needs Docker 26.0)",
  ]);
  for (const version of ["26.0.0", "v28.5.2", "dev"]) {
    const store = storeOf(...old, engine("c", version), task("t", part));
    assert.deepEqual(decisions(schedule(store, NOW).changes), ["t>c"]);
  }
  const plain: TaskSpec = { ContainerSpec: { Mounts: [{ Type: "volume", Target: "/v" }] } };
  assert.deepEqual(decisions(schedule(storeOf(...old, task("t", plain)), NOW).changes), ["t>a"]);
});

Deno.test("a task only goes to platforms that its image has a variant for", () => {
  const machine = (ID: string, Architecture: string) =>
    node(ID, { Description: { Platform: { OS: "linux", Architecture } } });
  const nodes = [machine("a", "x86_64"), machine("b", "aarch64")];
  const only = (...architectures: string[]): TaskSpec => ({
    Placement: { Platforms: architectures.map((Architecture) => ({ OS: "linux", Architecture })) },
  });
  const place = (...changes: Change[]) =>
    decisions(schedule(storeOf(...nodes, ...changes), NOW).changes);
  assert.deepEqual(place(task("t", only("arm64"))), ["t>b"]);
  assert.deepEqual(place(task("t", only("arm"))), ["t>b"]);
  assert.deepEqual(place(task("t", only("s390x"))), [
    "t: no suitable node (unsupported platform linux/amd64 on 1 node; unsupported platform linux/arm64 on 1 node)",
  ]);
  const local: TaskSpec = { ContainerSpec: { Image: "local:1" } };
  const refused = (NodeID: string) =>
    task(`old-${NodeID}`, local, {
      NodeID,
      DesiredState: "shutdown",
      Status: {
        State: "rejected",
        AppliedAt: timeText(NOW - 1_000),
        Fault: { Variant: true },
      },
    });
  assert.deepEqual(place(refused("a"), task("t", local)), ["t>b"]);
  assert.deepEqual(place(refused("a"), refused("b"), task("t", local)), [
    "t: no suitable node (image has no variant for linux/amd64 on 1 node; image has no variant for linux/arm64 on 1 node)",
  ]);
  const other: TaskSpec = { ContainerSpec: { Image: "local:2" } };
  assert.deepEqual(place(refused("a"), task("t", other, { ServiceID: "s2" })), ["t>a"]);
});

Deno.test("a reason is stored at once, and rewritten at most every ten seconds", () => {
  const waiting = (Err: string, at: number) =>
    storeOf(
      node("a"),
      task("t", cpus(3), {
        Status: { State: "pending", Err, Timestamp: timeText(at) },
        Wait: { Kind: "other", Problem: Err },
      }),
    );
  const late = schedule(waiting("an old reason", NOW - 10_000), NOW);
  assert.deepEqual(decisions(late.changes), [
    "t: no suitable node (1 node has 2 of 3 CPUs free): insufficient resources on 1 node",
  ]);
  assert.deepEqual(schedule(waiting("an old reason", NOW - 4_000), NOW), {
    changes: [],
    wakeAtMs: NOW + 6_000,
  });
});

Deno.test("a task on an overlay network only goes to nodes that support overlay networks", () => {
  const Problem = "the kernel has no VXLAN devices";
  const without = node("a", { Description: { Overlay: { Addr: "10.0.0.1", Problem } } });
  const attached = task("t", {}, {
    NetworksAttachments: [{ NetworkID: "net", Addresses: ["10.0.1.5/24"] }],
  });
  assert.deepEqual(decisions(schedule(storeOf(without, attached), NOW).changes), [
    `t: no suitable node (no overlay networks on 1 node: ${Problem})`,
  ]);
  assert.deepEqual(decisions(schedule(storeOf(without, node("b"), attached), NOW).changes), [
    "t>b",
  ]);
  assert.deepEqual(decisions(schedule(storeOf(without, task("u")), NOW).changes), ["u>a"]);
});

Deno.test("a task on an encrypted network only goes to nodes that can encrypt", () => {
  const EncryptionProblem = "the kernel has no ESP";
  const without = node("a", { Description: { Overlay: { Addr: "10.0.0.1", EncryptionProblem } } });
  const network = (ID: string, Options: Record<string, string>): Change => ({
    op: "create",
    table: "network",
    object: { ...META, ID, Spec: { Name: ID, Driver: { Name: "overlay", Options } } },
  });
  const networks = [network("sealed", { encrypted: "" }), network("open", {})];
  const on = (NetworkID: string) =>
    task("t", {}, { NetworksAttachments: [{ NetworkID, Addresses: ["10.0.1.5/24"] }] });
  const at = (...changes: Change[]) =>
    decisions(schedule(storeOf(...networks, without, ...changes), NOW).changes);
  assert.deepEqual(at(on("sealed")), [
    "t: no suitable node (encrypted network sealed cannot be on 1 node: the kernel has no ESP)",
  ]);
  assert.deepEqual(at(node("b"), on("sealed")), ["t>b"]);
  assert.deepEqual(at(on("open")), ["t>a"]);
});

Deno.test("a label that no node has matches no constraint, whatever its name is", () => {
  for (const name of ["constructor", "toString", "hasOwnProperty"]) {
    for (const kind of ["node", "engine"]) {
      const Placement = {
        Constraints: [`${kind}.labels.${name}==x`],
        Preferences: [{ Spread: { SpreadDescriptor: `${kind}.labels.${name}` } }],
      };
      const labelled = { Spec: { Labels: {} }, Description: { Engine: { Labels: {} } } };
      const store = storeOf(
        node("a", labelled),
        task("t", { Placement }),
        task("u", {}, { ServiceID: "other" }),
      );
      const [waits, placed] = decisions(schedule(store, NOW).changes).sort();
      assert.match(waits!, /^t: no suitable node/);
      assert.equal(placed, "u>a");
    }
  }
});

Deno.test("in a cluster without nodes, a task's reason is that there are no nodes", () => {
  assert.deepEqual(decisions(schedule(storeOf(task("t")), NOW).changes), [
    "t: no suitable node (the cluster has no nodes)",
  ]);
});

Deno.test("the top of the heap is the best candidate after any sequence of changes", () => {
  const load = fc.record({
    ofService: fc.nat({ max: 3 }),
    total: fc.nat({ max: 3 }),
    failures: fc.nat({ max: 7 }),
  });
  fc.assert(fc.property(
    fc.array(load, { minLength: 1, maxLength: 20 }),
    fc.array(fc.tuple(fc.nat({ max: 19 }), fc.constantFrom("more", "leave", "come"))),
    (loads, moves) => {
      const info = new NodeInfo((node("x") as { object: Node }).object);
      const all = loads.map((entry, order): Candidate => ({ ...entry, info, order, position: -1 }));
      const heap = new NodeHeap();
      for (const candidate of all) heap.add(candidate);
      for (const [at, move] of moves) {
        const candidate = all[at % all.length]!;
        const inside = candidate.position >= 0;
        if (move === "more") {
          candidate.ofService++;
          candidate.total++;
          if (inside) heap.moved(candidate);
        } else if (move === "leave" && inside) heap.remove(candidate);
        else if (move === "come" && !inside) heap.add(candidate);
        const open = all.filter(({ position }) => position >= 0);
        const best = open.reduce<Candidate | undefined>(
          (winner, next) => !winner || isBetter(next, winner) ? next : winner,
          undefined,
        );
        assert.equal(heap.best, best);
      }
    },
  ));
});

function service(ID: string, Name: string, more: Partial<Service> = {}, label = ""): Change {
  const Labels = label === "" ? {} : { "io.fleet.depends-on": label };
  const object: Service = { ...META, ID, ...more, Spec: { Name, Labels, ...more.Spec } };
  return { op: "create", table: "service", object };
}

Deno.test("depends_on delays tasks until their dependencies are ready, with the reason", () => {
  const scheduler = new Scheduler();
  const store = new MemoryStore(FEATURES);
  let index = 0;
  store.onApply((changes) => void scheduler.apply(changes));
  const look = (...changes: Change[]) => {
    store.apply(++index, changes);
    return decisions(scheduler.schedule(store, NOW + index * 60_000).changes);
  };
  const label = "db=service_healthy,job=service_completed_successfully,none=odd";
  const web = service("s", "web", {}, label);
  assert.deepEqual(look(node("n1"), web, task("t1")), [
    "t1: waiting for db (there is no such service), job (there is no such service)",
  ]);
  const job = { Spec: { Name: "job", Mode: { ReplicatedJob: { TotalCompletions: 2 } } } };
  const dbTask = (State: TaskState) =>
    task("d1", {}, { ServiceID: "d", NodeID: "n1", Status: { State } });
  assert.deepEqual(look(service("d", "db"), service("j", "job", job), dbTask("starting")), [
    "t1: waiting for db (starting), job (0 of 2 completed)",
  ]);
  const done = (ID: string) =>
    task(ID, {}, { ServiceID: "j", NodeID: "n1", Status: { State: "complete" } });
  const change = ({ object }: { object: { ID: string } }): Change => ({
    op: "update",
    table: "task",
    object: { ...object, Version: store.get("task", object.ID)!.Version } as Task,
  });
  assert.deepEqual(look(done("j1"), change(dbTask("running") as { object: Task })), [
    "t1: waiting for job (1 of 2 completed)",
  ]);
  assert.deepEqual(look(done("j2")), ["t1>n1"]);
});

Deno.test("a service that has run before restarts without its dependencies", () => {
  const ran = task("t0", {}, {
    NodeID: "n1",
    Status: { State: "failed" },
    DesiredState: "shutdown",
  });
  // `web` depends on `job` and `setup`, which both completed before `web` first started. Since
  // then, `job` was removed and `setup` was scaled to 0.
  const done = "service_completed_successfully";
  const web = service("s", "web", {}, `db=service_started,job=${done},setup=${done}`);
  const setup = service("u", "setup", {
    Spec: { Name: "setup", Mode: { Replicated: { Replicas: 0 } } },
  });
  assert.deepEqual(
    decisions(schedule(storeOf(node("n1"), web, setup, ran, task("t1")), NOW).changes),
    ["t1>n1"],
  );
});

Deno.test("an update waits for the new task of the service that prepares it", () => {
  const image = (Image: string): TaskSpec => ({ ContainerSpec: { Image } });
  const done = (ID: string, Image: string) =>
    task(ID, image(Image), { ServiceID: "m", NodeID: "n1", Status: { State: "complete" } });
  const migrate = service("m", "migrate", {
    Spec: {
      Name: "migrate",
      TaskTemplate: { ...image("m:2"), RestartPolicy: { Condition: "none" } },
    },
  });
  const web = service("s", "web", {}, "migrate=service_completed_successfully");
  const look = (...more: Change[]) =>
    decisions(schedule(storeOf(node("n1"), migrate, web, task("t1"), ...more), NOW).changes);
  assert.deepEqual(look(done("m1", "m:1")), ["t1: waiting for migrate (0 of 1 completed)"]);
  assert.deepEqual(look(done("m1", "m:1"), done("m2", "m:2")), ["t1>n1"]);
});

Deno.test("under Compose's rules, an update waits for the update of a dependency", () => {
  const image = (Image: string): TaskSpec => ({ ContainerSpec: { Image } });
  const ran = { NodeID: "n1", Status: { State: "running" }, RunningAt: timeText(NOW) } as const;
  const look = (rules: string, State: "updating" | "paused", ...dbTasks: Change[]) => {
    const Labels = { "io.fleet.depends-on": "db=service_started", [RULES_LABEL]: rules };
    const web = service("s", "web", { Spec: { Labels, TaskTemplate: image("web:2") } });
    const db = service("d", "db", {
      Spec: { TaskTemplate: image("db:2") },
      UpdateStatus: { State },
    });
    const tasks = [task("t0", image("web:1"), ran), task("t1", image("web:2")), ...dbTasks];
    return decisions(schedule(storeOf(node("n1"), db, web, ...tasks), NOW).changes).join();
  };
  const dbTask = (Image: string, State: TaskState) =>
    task(Image, image(Image), { ServiceID: "d", NodeID: "n1", Status: { State } });
  const old = dbTask("db:1", "running");
  assert.equal(look("compose", "updating", old), "t1: waiting for db (no task yet)");
  assert.equal(look("compose", "updating", old, dbTask("db:2", "running")), "t1>n1");
  const Wait = { Kind: "host-port", Problem: "web has the port" } as const;
  const stuck = task("d2", image("db:2"), { ServiceID: "d", Wait });
  assert.match(look("compose", "updating", old, stuck), /t1>n1/);
  assert.equal(look("compose", "paused", old), "t1>n1");
  assert.equal(look("swarm", "updating", old), "t1>n1");
});

Deno.test("the progress of a dependency triggers a new pass", () => {
  const scheduler = new Scheduler();
  const store = storeOf(node("n1"), service("s", "web", {}, "db=service_started"), task("t1"));
  scheduler.resync(store);
  scheduler.schedule(store, NOW);
  const seen: boolean[] = [];
  store.onApply((changes) => seen.push(scheduler.apply(changes)));
  store.apply(2, [service("d", "db")]);
  store.apply(3, [task("d1", {}, { ServiceID: "d", NodeID: "n1", Status: { State: "running" } })]);
  assert.deepEqual(seen, [true, true]);
});

Deno.test("a refused start sends the task elsewhere at once, and a crash does not", () => {
  const choose = (Fault?: { NodeOnly?: boolean }) => {
    const failed = { State: "failed" as const, ...(Fault && { Fault }), Timestamp: timeText(NOW) };
    const store = storeOf(
      node("a"),
      node("b"),
      task("other", {}, { ServiceID: "o", NodeID: "b", Status: { State: "running" } }),
      task("first", {}, { NodeID: "a", Status: failed }),
      task("second"),
    );
    return decisions(schedule(store, NOW + 1_000).changes);
  };
  assert.deepEqual(choose(), ["second>a"]);
  assert.deepEqual(choose({}), ["second>b"]);
  assert.deepEqual(choose({ NodeOnly: true }), ["second>b"]);
});

/** Stores the changes of one pass, and returns the task `t1`. */
function afterPass(store: MemoryStore, index: number, nowMs = NOW): Task {
  store.apply(index, schedule(store, nowMs).changes);
  return store.get("task", "t1")!;
}

Deno.test("a task names the services that it waits for, until it has a node", () => {
  const web = service("s", "web", {}, "db=service_started,cache=service_started");
  const cache = task("c1", {}, { ServiceID: "c", NodeID: "n1", Status: { State: "running" } });
  const store = storeOf(node("n1"), web, service("c", "cache"), cache, task("t1"));
  const waiting = afterPass(store, 2);
  assert.deepEqual(awaitedBy(waiting), ["db"]);
  assert.deepEqual(awaitedBy({ ...waiting, DesiredState: "shutdown" }), []);
  const db = task("d1", {}, { ServiceID: "d", NodeID: "n1", Status: { State: "running" } });
  store.apply(3, [service("d", "db"), db]);
  const { NodeID, Wait } = afterPass(store, 4);
  assert.deepEqual([NodeID, Wait], ["n1", undefined]);
});

Deno.test("the kind of a wait is the most frequent refusal", () => {
  const drained = node("a", { Spec: { Availability: "drain" } });
  const store = storeOf(drained, node("b"), node("c"), task("t1", cpus(9)));
  assert.equal(afterPass(store, 2).Wait?.Kind, "resources");
});
