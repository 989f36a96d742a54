import assert from "node:assert/strict";
import { FakeExecutor } from "@/tests/support/fake_executor.ts";
import { FakeDispatcher } from "@/tests/support/fake_session.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "../../base/log.ts";
import { SeededRandom } from "../../base/random.ts";
import { withoutKeys } from "../../core/task/resume.ts";
import type { Awaited } from "../../core/task/start_order.ts";
import { timeText } from "../../model/meta.ts";
import { DEPENDS_LABEL } from "../../model/services/dependencies.ts";
import { isUp } from "../../model/tasks/task_restarts.ts";
import type { Assignment } from "../../model/calls/session.ts";
import type { Task } from "../../model/tasks/task.ts";
import { Agent } from "./agent.ts";
import { MemoryTaskStore } from "./task_store.ts";

const withData = (id: string) =>
  makeTask(id, { container: { Mounts: [{ Type: "volume", Source: id, Target: "/d" }] } });
const anchor = (id: string): Assignment => ({ kind: "anchor", id, births: {} });
const LEASE = { id: "l", witnesses: [], data: [{ Name: "leased", TakeOverMs: 3_600_000 }] };

/** A node that has run the tasks, and boots again while no manager answers. */
async function rebooted(tasks: Task[], more: Assignment[] = []) {
  const [clock, executor, managers] = [new ManualClock(), new FakeExecutor(), new FakeDispatcher()];
  const store = new MemoryTaskStore();
  Object.assign(executor, { runningTaskIds: async () => executor.running() });
  const leader: { awaited?: Awaited } = { awaited: {} };
  let disk: Assignment[] | undefined;
  let applied: readonly Assignment[] = [];
  const boot = async (terms?: string) => {
    const agent = new Agent({
      ...{ clock, executor, store, transport: managers, logger: silentLogger },
      random: new SeededRandom(1),
      storage: { read: () => disk, write: async (items) => void (disk = withoutKeys(items)) },
      networks: { apply: ({ update }) => applied = update, run: (signal) => executor.run(signal) },
      leases: {
        nodeId: "node1",
        storage: { read: (record) => record === "terms" ? terms : undefined, write() {} },
        door: { open: () => 0, close() {}, ask: async () => false },
        uptimeMs: () => clock.monotonic(),
        bootId: () => "boot",
      },
      askAwaited: async () => leader.awaited ?? Promise.reject(new Error("no answer")),
      onSession() {},
    });
    await agent.start();
    await clock.settle();
    return agent;
  };
  const first = await boot();
  const endpoint = { nodeId: "node1", names: [], addresses: [], serving: true };
  managers.current.assign(tasks, [
    ...more,
    ...tasks.map(({ ID: id }) => ({ kind: "endpoint", id, endpoint } as const)),
  ]);
  await clock.advance(100);
  await first.stop();
  for (const { ID } of tasks) executor.end(ID, { code: 255, interrupted: true });
  managers.refusal = "no manager answers";
  const agent = await boot(JSON.stringify(LEASE));
  const serving = () =>
    applied.filter((item) => item.kind === "endpoint" && item.endpoint.serving).map(({ id }) => id)
      .sort();
  const managerReturns = async () => {
    managers.refusal = undefined;
    await clock.advance(8_000);
    managers.current.assign(tasks, more);
    await clock.advance(20_000);
    return tasks.map(({ ID }) => managers.statuses.get(ID)?.State);
  };
  return { clock, executor, agent, serving, managerReturns, managers, leader };
}

Deno.test("after a reboot tasks resume within the rules, and the others say why not", async () => {
  const tasks = [
    makeTask("web"),
    ...["db", "roaming", "leased"].map(withData),
    makeTask("vault", { container: { Secrets: [{ SecretID: "s", SecretName: "key" }] } }),
    makeTask("job", { DesiredState: "complete" }),
    makeTask("once", { Spec: { RestartPolicy: { Condition: "none" } } }),
  ];
  const node = await rebooted(tasks, [anchor("db"), anchor("leased")]);
  await node.clock.advance(11_000);
  assert.deepEqual(node.executor.running(), ["db", "web"]);
  assert.deepEqual(node.serving(), ["db", "web"]);
  assert.deepEqual([...node.agent.waitingTasks().values()].map(({ Reason }) => Reason).sort(), [
    "another node may now use its data, such as volume roaming",
    "its restart condition is none",
    "its secret key is not kept on disk",
    "only a manager repeats a job",
    "volume leased may have failed over to a copy",
  ]);
  await node.managerReturns();
  assert.deepEqual(node.executor.running(), ["db", "roaming", "vault", "web"]);
  assert.equal(node.agent.waitingTasks().size, 0);
  await node.agent.stop();
});

Deno.test("a manager that answers in time says which containers start again", async () => {
  const tasks = [makeTask("kept"), makeTask("replaced")];
  const node = await rebooted(tasks);
  tasks[1] = { ...tasks[1]!, DesiredState: "shutdown" };
  assert.deepEqual(await node.managerReturns(), ["running", "shutdown"]);
  assert.deepEqual([...node.executor.programs.values()].map(({ starts }) => starts), [2, 1]);
  await node.agent.stop();
});

Deno.test("a resumed task starts again after a crash, but not after a person's stop", async () => {
  const { clock, executor, agent, serving } = await rebooted([makeTask("web")]);
  await clock.advance(11_000);
  executor.end("web", { code: 1 });
  await clock.advance(500);
  assert.deepEqual(serving(), []);
  await clock.advance(6_000);
  assert.deepEqual(serving(), ["web"]);
  executor.end("web", { code: 143, interrupted: true, byPerson: true });
  await clock.advance(60_000);
  assert.deepEqual([executor.running(), serving()], [[], []]);
  await agent.stop();
  assert.equal(clock.timers, 0);
});

const dependent = (Name: string, on = "", more: Parameters<typeof makeTask>[1] = {}) =>
  makeTask(Name, {
    ServiceAnnotations: { Name, Labels: { [DEPENDS_LABEL]: on && `${on}=service_healthy` } },
    ...more,
  });

Deno.test("the tasks of a rebooted node do not count as running before they run", async () => {
  const { clock, agent } = await rebooted([makeTask("a"), makeTask("b")]);
  const up = () => agent.worker.tasks().filter(({ status }) => isUp(status)).length;
  assert.equal(up(), 0);
  await clock.advance(11_000);
  assert.equal(up(), 2);
  await agent.stop();
});

Deno.test("a power cut is dated when the node finds it, not at the last start", async () => {
  const { clock, agent } = await rebooted([makeTask("a")]);
  const bootMs = clock.now();
  await clock.advance(1_000);
  const status = agent.worker.statusOf("a")!;
  assert.deepEqual([isUp(status), status.Timestamp], [false, timeText(bootMs)]);
  await agent.stop();
});

Deno.test("after a reboot dependencies start first, unless they cannot or take too long", async () => {
  const container = { Secrets: [{ SecretID: "s", SecretName: "key" }] };
  const { clock, executor, agent } = await rebooted([
    ...[dependent("web", "api"), dependent("api", "db"), dependent("db")],
    ...[dependent("reader", "vault"), dependent("vault", "", { container })],
    ...[dependent("hen", "egg"), dependent("egg", "hen")],
  ]);
  const healthy = Promise.withResolvers<void>();
  const order: string[] = [];
  executor.onRun = ({ ID }) => void order.push(ID);
  executor.afterStart = ({ ID }) => ID === "db" ? healthy.promise : undefined;
  await clock.advance(30_000);
  assert.deepEqual(order, ["db", "reader"]);
  assert.match(agent.worker.statusOf("api")?.Err ?? "", /^waiting for db /);
  healthy.resolve();
  await clock.advance(2_000);
  assert.deepEqual(order.slice(2), ["api", "web"]);
  assert.equal(agent.worker.statusOf("api")?.Err, undefined);
  await clock.advance(90_000);
  assert.deepEqual(order.slice(4).sort(), ["egg", "hen"]);
  await agent.stop();
});

Deno.test("old and new tasks of a rebooted node wait for a dependency on another node", async () => {
  const [old, successor] = [dependent("old", "db"), dependent("new", "db")];
  const { clock, executor, agent, managers, leader } = await rebooted([old]);
  leader.awaited = { old: ["db"], new: ["db"] };
  managers.refusal = undefined;
  await clock.advance(8_000);
  managers.current.assign([old, successor]);
  await clock.advance(4_000);
  assert.deepEqual(executor.running(), []);
  for (const id of ["old", "new"]) assert.match(managers.statuses.get(id)?.Err ?? "", /for db /);
  delete leader.awaited;
  await clock.advance(2_000);
  assert.deepEqual(executor.running(), []);
  leader.awaited = {};
  await clock.advance(2_000);
  assert.deepEqual(executor.running(), ["new", "old"]);
  await agent.stop();
});
