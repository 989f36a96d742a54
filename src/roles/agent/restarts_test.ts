import assert from "node:assert/strict";
import { FakeExecutor } from "@/tests/support/fake_executor.ts";
import { FakeDispatcher } from "@/tests/support/fake_session.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "../../base/log.ts";
import { SeededRandom } from "../../base/random.ts";
import { HeldError } from "../../core/task/controller.ts";
import { RULES_LABEL } from "../../model/stacks/compose_labels.ts";
import type { RestartPolicy } from "../../model/services/service_spec.ts";
import type { Assignment } from "../../model/calls/session.ts";
import { SHARING_LABELS } from "../../model/services/sharing.ts";
import type { Task } from "../../model/tasks/task.ts";
import { Agent } from "./agent.ts";
import { MemoryTaskStore } from "./task_store.ts";

const CRASH = { code: 1 };
const STOP = { code: 143, interrupted: true, byPerson: true } as const;
const LEASE = { id: "l", witnesses: [], data: [{ Name: "leased", TakeOverMs: 60_000 }] };

function compose(id: string, RestartPolicy: RestartPolicy = {}, volume?: string): Task {
  const Mounts = volume ? [{ Type: "volume", Source: volume, Target: "/d" }] : [];
  return makeTask(id, {
    ServiceAnnotations: { Name: id, Labels: { [RULES_LABEL]: "compose", "fleet.resume": "true" } },
    Spec: { RestartPolicy, ContainerSpec: { Labels: { "fleet.unhealthy": "keep" }, Mounts } },
  });
}

async function nodeWith(tasks: Task[], more: Assignment[] = []) {
  const [clock, executor, managers] = [new ManualClock(), new FakeExecutor(), new FakeDispatcher()];
  const store = new MemoryTaskStore();
  const serving = new Map<string, boolean>();
  /** The tasks whose data fails the node's check. */
  const flawed = new Set<string>();
  let disk: readonly Assignment[] | undefined;
  const boot = async () => {
    const agent = new Agent({
      ...{ clock, executor, store, transport: managers, logger: silentLogger },
      random: new SeededRandom(1),
      storage: { read: () => disk, write: async (items) => void (disk = items) },
      networks: {
        apply: ({ update }) =>
          update.forEach((it) => it.kind === "endpoint" && serving.set(it.id, it.endpoint.serving)),
        run: (signal) => executor.run(signal),
      },
      data: {
        apply() {},
        run: (_, signal) => executor.run(signal),
        guard(task, controller) {
          const resume = controller.resume!.bind(controller);
          controller.resume = async (signal, births) => {
            if (flawed.has(task.ID)) throw new HeldError({ Kind: "data-writer", Problem: "flaw" });
            await resume(signal, births);
          };
          const allow = controller.allowStart!.bind(controller);
          controller.allowStart = (signal, is) => allow(signal, is && !flawed.has(task.ID));
          return controller;
        },
      },
      leases: {
        nodeId: "node1",
        storage: { read: (key) => key === "terms" ? JSON.stringify(LEASE) : undefined, write() {} },
        door: { open: () => 0, close() {}, ask: async () => false },
        uptimeMs: () => clock.monotonic(),
        bootId: () => "boot",
      },
      onSession() {},
    });
    await agent.start();
    await clock.settle();
    return agent;
  };
  const endpoint = { nodeId: "node1", names: [], addresses: [], serving: true };
  const all = [
    ...more,
    ...tasks.map(({ ID: id }) => ({ kind: "endpoint", id, endpoint } as const)),
  ];
  let agent = await boot();
  managers.current.assign(tasks, all);
  await clock.advance(20_000);
  return {
    ...{ clock, executor, managers, serving, flawed },
    status: (id: string) => agent.worker.statusOf(id)!,
    waiting: () => [...agent.waitingTasks().values()].map(({ Reason }) => Reason),
    async loseManagers() {
      managers.refusal = "no manager answers";
      managers.current.close();
      await clock.settle();
    },
    async managerReturns() {
      managers.refusal = undefined;
      await clock.advance(8_000);
      managers.current.assign(tasks, all);
      await clock.advance(3_000);
    },
    async restartAgent() {
      await agent.stop();
      agent = await boot();
    },
    /** Ends the program, and returns the time until it runs again. */
    async crash(id: string, exit = CRASH, limitMs = 70_000): Promise<number> {
      const beganMs = clock.monotonic();
      let tookMs = Infinity;
      executor.onRun = ({ ID }) => void (ID === id && (tookMs = clock.monotonic() - beganMs));
      executor.end(id, exit);
      await clock.settle();
      while (tookMs === Infinity && clock.monotonic() - beganMs < limitMs) await clock.advance(100);
      return tookMs;
    },
    [Symbol.asyncDispose]: () => agent.stop(),
  };
}

for (const isAlone of [false, true]) {
  const how = isAlone ? "without a manager" : "with a manager";

  Deno.test(`Compose's rules restart the same container with Docker's back-off, ${how}`, async () => {
    await using node = await nodeWith([compose("web")]);
    if (isAlone) await node.loseManagers();
    const pauses: number[] = [];
    for (let i = 0; i < 11; i++) pauses.push(await node.crash("web"));
    assert.deepEqual(pauses, [
      100,
      200,
      400,
      800,
      1600,
      3200,
      6400,
      12_800,
      25_600,
      51_200,
      60_000,
    ]);
    await node.clock.advance(10_000);
    assert.equal(await node.crash("web", { code: 0 }), 100);
    await (isAlone ? node.managerReturns() : node.clock.advance(100));
    const { State, Message, Err, Restarts } = node.managers.statuses.get("web")!;
    assert.deepEqual([State, Message, Err, Restarts?.Count], ["running", "started", undefined, 12]);
    await node.crash("web", { code: 7 });
    assert.equal(node.status("web").Restarts?.ExitCode, 7);
  });

  Deno.test(`the back-off counts from the program's end, as the engine's does, ${how}`, async () => {
    await using node = await nodeWith([compose("web")]);
    if (isAlone) await node.loseManagers();
    const pauses: number[] = [];
    // The last time is from before a clock was set back.
    for (const agoMs of [300, 50, -60_000]) {
      const exit = { ...CRASH, endedMs: node.clock.now() - agoMs };
      pauses.push(await node.crash("web", exit));
    }
    assert.deepEqual(pauses, [0, 150, 400]);
  });

  Deno.test(`restart conditions and attempts keep their meaning, ${how}`, async () => {
    const onFailure = { Condition: "on-failure", MaxAttempts: 2 };
    await using node = await nodeWith([
      compose("no", { Condition: "none" }),
      compose("done", onFailure),
      compose("twice", onFailure),
      { ...compose("job"), DesiredState: "complete" },
    ]);
    if (isAlone) await node.loseManagers();
    const crash = (id: string, exit = CRASH) => node.crash(id, exit, 2_000);
    const pauses = [await crash("no"), await crash("done", { code: 0 }), await crash("job")];
    for (let i = 0; i < 3; i++) pauses.push(await crash("twice"));
    assert.deepEqual(pauses, [Infinity, Infinity, Infinity, 100, 200, Infinity]);
    if (isAlone) await node.managerReturns();
    const ends = ["no", "done", "job", "twice"].map((id) => node.managers.statuses.get(id)!);
    assert.deepEqual(ends.map(({ State }) => State), ["failed", "complete", "failed", "failed"]);
    assert.deepEqual([ends[3]!.Err, ends[3]!.Restarts?.Count], ["task: non-zero exit (1)", 2]);
  });

  Deno.test(`docker stop holds under every policy until docker start, ${how}`, async () => {
    const tasks = [{}, { Condition: "none" }, { MaxAttempts: 2, Window: 9e9 }]
      .map((policy, i) => compose(`t${i}`, policy));
    await using node = await nodeWith(tasks);
    if (isAlone) await node.loseManagers();
    for (const { ID } of tasks) assert.equal(await node.crash(ID, STOP, 5_000), Infinity);
    // After a reboot, the engine no longer knows why a container has ended.
    node.executor.programs.get("t0")!.exit = { code: 143, interrupted: true };
    await node.restartAgent();
    if (!isAlone) await node.managerReturns();
    await node.clock.advance(60_000);
    assert.deepEqual(node.executor.running(), []);
    for (const { ID } of tasks) {
      assert.ok(node.status(ID).StoppedAt);
      node.executor.startByHand(ID);
      await node.clock.advance(2_000);
      const { Message, StoppedAt, Err, Restarts } = node.status(ID);
      assert.deepEqual([Message, StoppedAt ?? Err ?? Restarts], ["started", undefined]);
    }
  });

  Deno.test(`a start by hand on data that fails the check is killed, ${how}`, async () => {
    await using node = await nodeWith([compose("db", {}, "rows")]);
    if (isAlone) await node.loseManagers();
    await node.crash("db", STOP, 1_000);
    const graces: unknown[] = [];
    node.executor.beforeStop = (_, __, graceMs) => void graces.push(graceMs);
    node.flawed.add("db");
    node.executor.startByHand("db");
    await node.clock.advance(3_000);
    assert.deepEqual([node.executor.running(), graces], [[], [0]]);
    assert.equal(node.status("db").StoppedAt, undefined);
  });

  Deno.test(`the engine refuses a start by hand while the data has a flaw, ${how}`, async () => {
    const anchor: Assignment = { kind: "anchor", id: "db", births: {} };
    await using node = await nodeWith([compose("db", {}, "rows")], [anchor]);
    if (isAlone) await node.loseManagers();
    for (const isAsked of [true, false]) {
      await node.crash("db", STOP, 1_000);
      node.flawed.add("db");
      await node.clock.advance(5_000);
      if (isAsked) node.executor.startByHand("db");
      assert.deepEqual(node.executor.running(), []);
      node.flawed.clear();
      await node.clock.advance(3_000);
      assert.deepEqual(node.executor.running(), isAsked ? ["db"] : []);
    }
    node.executor.startByHand("db");
    assert.deepEqual(node.executor.running(), ["db"]);
  });

  Deno.test(`data that fails the node's check gets no restart, ${how}`, async () => {
    const anchor: Assignment = { kind: "anchor", id: "db", births: {} };
    await using node = await nodeWith([compose("db", {}, "rows")], [anchor]);
    if (isAlone) await node.loseManagers();
    node.flawed.add("db");
    assert.equal(await node.crash("db", CRASH, 5_000), Infinity);
    if (!isAlone) return assert.equal(node.status("db").State, "failed");
    assert.deepEqual([node.waiting(), node.serving.get("db")], [["flaw"], false]);
    node.flawed.clear();
    await node.clock.advance(1_000);
    assert.deepEqual([node.executor.running(), node.serving.get("db")], [["db"], true]);
  });
}

Deno.test("Swarm's rules leave a crash to a manager that answers, and else apply the policy", async () => {
  await using node = await nodeWith(["a", "b", "c"].map((id) => makeTask(id)));
  assert.equal(await node.crash("a", CRASH, 6_000), Infinity);
  assert.equal(node.status("a").State, "failed");
  // The manager's power is cut, and the session still looks open.
  node.managers.polite = false;
  assert(await node.crash("b") < 10_000);
  node.managers.polite = true;
  await node.loseManagers();
  assert.equal(await node.crash("c"), 5_000);
  await node.managerReturns();
  assert.deepEqual([node.status("c").State, node.status("c").Restarts?.Count], ["running", 1]);
});

Deno.test("without a manager, data restarts only with an anchor or a lease that holds", async () => {
  await using node = await nodeWith([compose("free", {}, "free"), compose("db", {}, "leased")]);
  assert.equal(await node.crash("free"), 100);
  await node.loseManagers();
  assert.equal(await node.crash("db"), 100);
  assert.equal(await node.crash("free", CRASH, 2_000), Infinity);
  assert.deepEqual(node.waiting(), ["another node may now use its data, such as volume free"]);
  node.flawed.add("db");
  await node.crash("db", CRASH, 70_000);
  node.flawed.clear();
  await node.clock.advance(5_000);
  assert.deepEqual(node.executor.running(), [], "the lease has run out meanwhile");
  node.executor.startByHand("db");
  await node.clock.advance(2_000);
  assert.deepEqual(node.executor.running(), []);
});

Deno.test("without a manager, a person can stop a container and start one", async () => {
  await using node = await nodeWith([compose("web"), compose("no", { Condition: "none" })]);
  await node.loseManagers();
  assert.equal(await node.crash("web", STOP), Infinity);
  assert.equal(await node.crash("no"), Infinity);
  assert.deepEqual([...node.serving.values()], [false, false]);
  for (const id of ["web", "no"]) node.executor.startByHand(id);
  await node.clock.advance(2_000);
  assert.deepEqual([...node.serving.values()], [true, true]);
  await node.managerReturns();
  assert.deepEqual(["web", "no"].map((id) => node.status(id).Message), ["started", "started"]);
  assert.equal(node.status("web").Restarts, undefined);
});

Deno.test("a new agent counts no crash twice, and repeats no program that must not restart", async () => {
  await using node = await nodeWith([
    compose("web", { Delay: 5e9 }),
    compose("no", { Condition: "none" }),
  ]);
  await node.loseManagers();
  for (const id of ["web", "no"]) await node.crash(id, CRASH, 1_000);
  // After a reboot, the engine no longer knows why a container has ended.
  node.executor.programs.get("no")!.exit = { code: 1, interrupted: true };
  await node.restartAgent();
  await node.clock.advance(30_000);
  assert.deepEqual(node.executor.running(), ["web"]);
  const { Count, InARow } = node.status("web").Restarts!;
  assert.deepEqual([Count, InARow], [1, 1]);
});

Deno.test("a changed policy and an order to stop reach a task during its back-off", async () => {
  const slow = { Delay: 5e9 };
  await using node = await nodeWith([compose("a", slow), compose("b", slow)]);
  for (const id of ["a", "b"]) await node.crash(id, CRASH, 1_000);
  node.managers.current.change([
    compose("a", { Condition: "none" }),
    { ...compose("b", slow), DesiredState: "shutdown" },
  ]);
  await node.clock.advance(10_000);
  assert.deepEqual([node.status("a").State, node.status("b").State], ["failed", "shutdown"]);
  assert.deepEqual(node.executor.running(), []);
});

Deno.test("without a manager, a member joins the new namespaces of its owner", async () => {
  const member: Task = {
    ...compose("client"),
    Spec: { ContainerSpec: { Labels: { [SHARING_LABELS.network_mode]: "service:vpn" } } },
    Joins: [{ Service: "vpn", TaskID: "vpn", SpecVersion: 0, ContainerID: "", PID: 1 }],
  };
  await using node = await nodeWith([compose("vpn"), member]);
  node.executor.beforeStop = ({ ID }) => node.executor.end(ID, { ...STOP, byPerson: false });
  await node.loseManagers();
  await node.crash("vpn");
  await node.clock.advance(1_000);
  assert.deepEqual(node.executor.running(), ["client", "vpn"]);
  assert.equal(node.executor.programs.get("client")!.starts, 2);
});

Deno.test("the engine refuses to start an ended task with data, and one without its lease", async () => {
  const ended = compose("ended", {}, "rows");
  await using node = await nodeWith([ended, compose("db", {}, "leased")]);
  node.managers.current.change([{ ...ended, DesiredState: "shutdown" }]);
  await node.crash("db", STOP, 1_000);
  await node.loseManagers();
  await node.clock.advance(60_000);
  for (const id of ["ended", "db"]) node.executor.startByHand(id);
  assert.deepEqual(node.executor.running(), []);
});
