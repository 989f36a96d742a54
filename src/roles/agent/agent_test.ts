import assert from "node:assert/strict";
import { FakeExecutor } from "@/tests/support/fake_executor.ts";
import { FakeDispatcher } from "@/tests/support/fake_session.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { kindOf } from "../../base/errors.ts";
import { abortable } from "../../base/abortable.ts";
import { type LogLevel, silentLogger } from "../../base/log.ts";
import { SeededRandom } from "../../base/random.ts";
import { MAX_STATUS_BATCH } from "../../model/calls/session.ts";
import { volumesFingerprint } from "../../model/data/volume.ts";
import { Agent } from "./agent.ts";
import { MemoryTaskStore } from "./task_store.ts";
import { Faults } from "../../base/faults.ts";
import { OWN_LEVELS } from "../../model/upgrade/format.ts";

class Bench {
  readonly clock = new ManualClock();
  readonly faults = new Faults(this.clock);
  readonly executor = new FakeExecutor();
  readonly dispatcher = new FakeDispatcher();
  readonly roles: string[] = [];
  /** Levels of the log lines. */
  readonly levels: LogLevel[] = [];
  /** The node's volumes; undefined makes listing them fail. */
  volumes: string[] | undefined;
  readonly agent = new Agent({
    transport: this.dispatcher,
    executor: this.executor,
    listVolumes: async () => this.volumes ?? assert.fail("the engine does not answer"),
    store: new MemoryTaskStore(),
    clock: this.clock,
    random: new SeededRandom(1),
    logger: { ...silentLogger, faults: this.faults, log: (level) => this.levels.push(level) },
    onSession: ({ role }) => this.roles.push(role),
    dialEngine: () => Promise.reject(new Error("no engine here")),
  });

  get session() {
    return this.dispatcher.current;
  }

  async start(): Promise<this> {
    await this.agent.start();
    await this.clock.settle();
    return this;
  }

  states(): Record<string, string> {
    return Object.fromEntries(
      this.agent.worker.tasks().map(({ task, status }) => [task.ID, status.State]),
    );
  }
}

Deno.test("an agent sends its description, heartbeats and the statuses of its tasks", async () => {
  const bench = await new Bench().start();
  const { session, clock } = bench;
  const description = { ...bench.executor.description, Levels: OWN_LEVELS };
  assert.deepEqual(session.received, [{ type: "hello", description }]);
  assert.deepEqual(bench.roles, ["worker"]);
  session.assign([makeTask("t1"), makeTask("t2")]);
  await clock.advance(100);
  assert.deepEqual(session.told(), ["t1 running", "t2 running"], "five states, one message");
  await clock.advance(60_000);
  const beats = session.count("heartbeat");
  assert.ok(beats >= 12 && beats <= 15, `${beats} heartbeats of 5 s in a minute`);
  session.change([], ["t1"]);
  await clock.advance(100);
  assert.deepEqual(bench.executor.running(), ["t2"]);
  assert.equal(bench.dispatcher.sessions.length, 1);
  await bench.agent.stop();
  assert.deepEqual(bench.executor.running(), ["t2"], "containers keep running");
  assert.ok(session.closed);
  assert.equal(clock.timers, 0, "no timer is left");
});

Deno.test("a broken session does not affect tasks, and the next one gets the missed statuses", async () => {
  const bench = await new Bench().start();
  const { clock, dispatcher, executor } = bench;
  bench.session.assign([makeTask("t1"), makeTask("t2"), makeTask("t3")]);
  await clock.advance(100);
  bench.session.close();
  executor.end("t2", { code: 1 });
  await clock.advance(1_000);
  assert.equal(dispatcher.sessions.length, 2);
  const stored = (id: string) => makeTask(id, { Status: dispatcher.statuses.get(id)! });
  const lost = makeTask("t3");
  bench.session.assign([stored("t1"), stored("t2"), lost]);
  await clock.advance(100);
  assert.deepEqual(bench.session.told().sort(), ["t2 failed", "t3 running"]);
  assert.equal(executor.programs.get("t1")?.starts, 1);
  await bench.agent.stop();
});

Deno.test("unacknowledged statuses are sent again in the next session", async () => {
  const bench = await new Bench().start();
  const { clock, dispatcher, executor } = bench;
  dispatcher.polite = false;
  bench.session.assign([makeTask("t1")]);
  executor.beforePrepare = () => {
    throw new Error("no such image");
  };
  await clock.advance(100);
  assert.deepEqual(bench.session.told(), ["t1 rejected"]);
  bench.session.change([], ["t1"]);
  await clock.advance(100);
  assert.deepEqual(bench.states(), {});
  dispatcher.polite = true;
  bench.session.close();
  await clock.advance(1_000);
  assert.deepEqual(bench.session.told(), ["t1 rejected"], "although the task is gone here");
  bench.session.close();
  await clock.advance(1_000);
  assert.deepEqual(bench.session.told(), [], "the status was acknowledged");
  await bench.agent.stop();
});

Deno.test("an exchange whose stream cannot be opened does not end the session", async () => {
  const bench = await new Bench().start();
  const { clock, session } = bench;
  session.assign([makeTask("t1")]);
  session.tell({ type: "question", requestId: "q1", taskId: "t1", path: "logs?stdout=1" });
  await clock.advance(100);
  assert.deepEqual(bench.states(), { t1: "running" });
  assert.equal(bench.dispatcher.sessions.length, 1);
  await bench.agent.stop();
});

Deno.test("the number of unacknowledged status messages is limited", async () => {
  const bench = await new Bench().start();
  const { clock, dispatcher, session } = bench;
  dispatcher.polite = false;
  for (let i = 0; i < 30; i++) {
    session.assign([makeTask(`t${i}`)]);
    await clock.advance(100);
  }
  assert.equal(session.count("status"), 8);
  session.tell({ type: "ack", count: 8 });
  await clock.advance(100);
  assert.equal(session.count("status"), 9, "statuses of the meantime are one message");
  await bench.agent.stop();
});

Deno.test("a status message contains no more updates than the session allows", async () => {
  const bench = await new Bench().start();
  const many = Array.from({ length: 2 * MAX_STATUS_BATCH + 1 }, (_, i) => makeTask(`t${i}`));
  bench.session.assign(many);
  await bench.clock.advance(1_000);
  const sizes = bench.session.received.flatMap((message) =>
    message.type === "status" ? [message.updates.length] : []
  );
  assert.equal(Math.max(...sizes), MAX_STATUS_BATCH);
  assert.equal(bench.dispatcher.statuses.size, many.length);
  assert.ok([...bench.dispatcher.statuses.values()].every(({ State }) => State === "running"));
  await bench.agent.stop();
});

Deno.test("after a difference that does not match the last state, a new session is opened", async () => {
  const bench = await new Bench().start();
  bench.session.assign([makeTask("t1")]);
  await bench.clock.advance(100);
  bench.session.tell({
    type: "assignments",
    assignments: { kind: "incremental", appliesTo: 9, resultsIn: 10, update: [], remove: [] },
  });
  await bench.clock.advance(500);
  assert.equal(bench.dispatcher.sessions.length, 2);
  bench.session.assign([makeTask("t1")]);
  await bench.clock.advance(100);
  assert.deepEqual(bench.executor.running(), ["t1"]);
  await bench.agent.stop();
});

Deno.test("reconnecting starts at once and slows down, while tasks keep running", async () => {
  const bench = await new Bench().start();
  const { clock, dispatcher, executor } = bench;
  bench.session.assign([makeTask("t1")]);
  await clock.advance(100);
  dispatcher.refusal = "no manager answers";
  let opens = 0;
  const { open } = dispatcher;
  dispatcher.open = (signal) => {
    opens++;
    return open.call(dispatcher, signal);
  };
  bench.session.close();
  await clock.advance(1_000);
  assert.ok(opens >= 3, `${opens} attempts in the first second`);
  opens = 0;
  await clock.advance(600_000);
  assert.ok(opens >= 75 && opens <= 160, `${opens} attempts in ten minutes`);
  assert.deepEqual(executor.running(), ["t1"]);
  assert.equal(kindOf(bench.agent.sessionError), "unavailable");
  dispatcher.refusal = undefined;
  await clock.advance(8_000);
  assert.equal(bench.agent.sessionError, undefined);
  assert.equal(bench.dispatcher.sessions.length, 2);
  await bench.agent.stop();
});

Deno.test("the fourth failure in a row is the first that is logged as a warning", async () => {
  const bench = new Bench();
  bench.dispatcher.refusal = "no manager answers";
  await bench.start();
  await bench.clock.advance(10_000);
  assert.deepEqual(bench.levels.slice(0, 5), ["info", "info", "info", "warn", "warn"]);
  await bench.agent.stop();
});

Deno.test("a session is closed when the leader does not answer the hello", async () => {
  const bench = new Bench();
  bench.dispatcher.polite = false;
  await bench.start();
  await bench.clock.advance(9_000);
  assert.equal(bench.dispatcher.sessions.length, 1);
  await bench.clock.advance(2_000);
  assert.ok(bench.dispatcher.sessions[0]!.closed);
  assert.equal(bench.dispatcher.sessions.length, 2);
  await bench.agent.stop();
});

Deno.test("a short absence of the engine keeps the session, a long one ends it", async () => {
  const bench = await new Bench().start();
  const { clock, dispatcher, executor } = bench;
  bench.session.assign([makeTask("t1")]);
  await clock.advance(100);
  executor.goDown();
  await clock.advance(8_000);
  executor.comeUp();
  await clock.advance(60_000);
  assert.equal(dispatcher.sessions.length, 1);
  assert.equal(dispatcher.statuses.get("t1")?.State, "failed", "the engine took it along");
  executor.goDown();
  await clock.advance(30_000);
  assert.ok(bench.session.closed, "the node must not get tasks");
  assert.equal(dispatcher.sessions.length, 1);
  executor.comeUp();
  await clock.advance(8_000);
  assert.equal(dispatcher.sessions.length, 2);
  await bench.agent.stop();
});

/** A call that hangs until `thaw` resolves, or its caller gives up. */
const hanging = <T>(thaw: Promise<T>) => (signal: AbortSignal) => abortable(thaw, signal);
const toldFaults = ({ received }: Bench["session"]) =>
  Object.keys(received.findLast((one) => one.type === "hello")!.description.Faults ?? {});

Deno.test("a node with a frozen engine says so, and does not sign off", async () => {
  const bench = await new Bench().start();
  const { clock, executor, session } = bench;
  const thaw = Promise.withResolvers<void>();
  executor.ping = hanging(thaw.promise);
  await clock.advance(600_000);
  assert.deepEqual([session.closed, session.count("away")], [true, 0]);
  assert.deepEqual([toldFaults(session), bench.dispatcher.sessions.length], [["engine-frozen"], 1]);
  thaw.resolve();
  await clock.advance(1_000);
  assert.deepEqual([bench.session.closed, toldFaults(bench.session)], [false, []]);
  await bench.agent.stop();
});

Deno.test("a node with a stopped engine says so, and signs off unless containers run on", async () => {
  for (const hasLiveRestore of [false, true]) {
    const bench = await new Bench().start();
    const { clock, executor, session } = bench;
    Object.assign(executor, { containersOutliveEngine: () => hasLiveRestore });
    executor.goDown();
    await clock.advance(30_000);
    assert.deepEqual(toldFaults(session), ["engine-stopped"]);
    assert.equal(session.count("away"), hasLiveRestore ? 0 : 1);
    executor.comeUp();
    await clock.advance(8_000);
    assert.deepEqual([bench.session.closed, toldFaults(bench.session)], [false, []]);
    await bench.agent.stop();
  }
});

Deno.test("a node with a half-frozen engine says so, and keeps its session", async () => {
  const bench = await new Bench().start();
  const { clock, executor, session } = bench;
  const thaw = Promise.withResolvers<typeof executor.description>();
  executor.describe = hanging(thaw.promise);
  await clock.advance(90_000);
  assert.deepEqual([session.closed, toldFaults(session)], [false, ["engine-half-frozen"]]);
  thaw.resolve(executor.description);
  await clock.advance(1_000);
  assert.deepEqual(toldFaults(session), []);
  await bench.agent.stop();
});

Deno.test("a changed description is sent, an unchanged one is not", async () => {
  const bench = await new Bench().start();
  await bench.clock.advance(60_000);
  assert.equal(bench.session.count("hello"), 1);
  bench.executor.description = { Hostname: "renamed" };
  await bench.clock.advance(20_000);
  assert.deepEqual(bench.session.received.filter(({ type }) => type === "hello").at(-1), {
    type: "hello",
    description: { Hostname: "renamed", Levels: OWN_LEVELS },
  });
  await bench.agent.stop();
});

Deno.test("containers without a task are removed only after the managers have sent the tasks", async () => {
  const bench = new Bench();
  bench.executor.programs.set("orphan", {
    state: "running",
    exit: { code: 0 },
    starts: 1,
  });
  bench.dispatcher.refusal = "no manager answers";
  await bench.start();
  await bench.clock.advance(20_000);
  assert.deepEqual(bench.executor.running(), ["orphan"], "nobody asked for its removal");
  bench.dispatcher.refusal = undefined;
  await bench.clock.advance(8_000);
  bench.session.assign([makeTask("t1")]);
  await bench.clock.advance(100);
  assert.deepEqual(bench.executor.running(), ["t1"]);
  await bench.agent.stop();
});

Deno.test("an agent announces its restart only in an open session", async () => {
  const bench = await new Bench().start();
  await bench.agent.announceRestart();
  assert.equal(bench.session.count("restarting"), 1);
  await bench.agent.stop();
  await bench.agent.announceRestart();
  assert.equal(bench.session.count("restarting"), 1);
});

Deno.test("run ends when its signal is aborted, and leaves no timer", async () => {
  const bench = new Bench();
  const abort = new AbortController();
  const running = bench.agent.run(abort.signal);
  await bench.clock.settle();
  abort.abort();
  await running;
  assert.equal(bench.clock.timers, 0);
});

Deno.test("an agent sends the fingerprint of its volumes every minute that it can list them", async () => {
  const bench = await new Bench().start();
  for (const volumes of [["a"], undefined, ["a", "b"]]) {
    bench.volumes = volumes;
    await bench.clock.advance(60_000);
  }
  const told = bench.session.received.flatMap((sent) => "volumes" in sent ? [sent.volumes] : []);
  assert.deepEqual(told, [volumesFingerprint(["a"]), volumesFingerprint(["b", "a"])]);
  assert.equal(bench.dispatcher.sessions.length, 1);
  await bench.agent.stop();
});

Deno.test("a loop of the agent that ends with an error is listed", async () => {
  const bench = new Bench();
  bench.executor.run = () => Promise.reject(new Error("bug"));
  await bench.start();
  assert.deepEqual(bench.faults.listed(), { "agent-part-ended": "bug" });
  await bench.agent.stop();
});
