import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import type { TaskStatusUpdate } from "../../model/calls/session.ts";
import type { TaskStatus } from "../../model/tasks/task.ts";
import { AsyncTime } from "@/tests/sim/control/async_time.ts";
import { StatusReporter } from "./status_reporter.ts";

const running = (PID: number): TaskStatus => ({
  State: "running",
  ContainerStatus: { ContainerID: "c1", PID },
});

Deno.test("a new session gets the newest of several unacknowledged statuses with the same state", async () => {
  const clock = new ManualClock();
  const reporter = new StatusReporter(clock);
  const sent: TaskStatusUpdate[] = [];
  const open = () => {
    const session = new AbortController();
    reporter.run((message) => {
      assert(message.type === "status");
      sent.push(...message.updates);
      return Promise.resolve();
    }, session.signal).catch(() => {});
    return session;
  };
  const first = open();
  for (const pid of [1, 2]) {
    reporter.put("t1", running(pid));
    reporter.put("t2", running(pid));
    await clock.advance(100);
  }
  first.abort();
  reporter.put("t2", running(3));
  sent.splice(0);
  const second = open();
  await clock.advance(100);
  const pids = sent.map(({ taskId, status }) => [taskId, status.ContainerStatus?.PID]);
  assert.deepEqual(pids.sort(), [["t1", 2], ["t2", 3]]);
  second.abort();
  await clock.settle();
});

Deno.test("only the acknowledgement of its own message answers a ping", async () => {
  const clock = new AsyncTime();
  const reporter = new StatusReporter(clock);
  assert.equal(await reporter.ping(), false);
  const session = new AbortController();
  const running = reporter.run(() => Promise.resolve(), session.signal).catch(() => {});
  reporter.put("task", { State: "running" });
  await clock.pass(100);
  const answers: boolean[] = [];
  void reporter.ping().then((isHeard) => answers.push(isHeard));
  for (const count of [1, 2]) {
    await clock.pass(100);
    assert.equal(answers.length, 0);
    reporter.acknowledged(count);
  }
  const unanswered = reporter.ping();
  session.abort();
  await running;
  assert.deepEqual([...answers, await unanswered], [true, false]);
});

Deno.test("long statuses are cut, and no message exceeds what a manager takes", async () => {
  const clock = new ManualClock();
  const reporter = new StatusReporter(clock);
  const Ports = Array.from({ length: 5_000 }, (_, i) => ({ TargetPort: i, PublishedPort: i }));
  const status = { ...running(1), Err: "x".repeat(1e6), PortStatus: { Ports } };
  for (let i = 0; i < 100; i++) reporter.put(`t${i}`, status);
  const sizes: number[] = [];
  const session = new AbortController();
  reporter.run(
    (message) => Promise.resolve(void sizes.push(JSON.stringify(message).length)),
    session.signal,
  ).catch(() => {});
  await clock.advance(1_000);
  session.abort();
  assert(sizes.length > 1 && Math.max(...sizes) < 1_200_000, `${sizes}`);
});

Deno.test("a status that somebody waits for goes as soon as the earlier ones are stored", async () => {
  const [clock, session] = [new ManualClock(), new AbortController()];
  const reporter = new StatusReporter(clock);
  const sent: string[] = [];
  const runs = reporter.run((message) => {
    assert(message.type === "status");
    sent.push(message.updates.map(({ status }) => status.State).join());
    return Promise.resolve();
  }, session.signal).catch(() => {});
  const after = async (act: () => void) => {
    act();
    await clock.settle();
    await clock.advance(5);
    return sent.splice(0);
  };
  assert.deepEqual(
    await after(() => reporter.put("t1", { State: "preparing" })),
    [],
  );
  assert.deepEqual(await after(() => reporter.put("t1", running(1))), [
    "running",
  ]);
  assert.deepEqual(
    await after(() => reporter.put("t2", { State: "shutdown" })),
    [],
  );
  assert.deepEqual(await after(() => reporter.acknowledged(1)), ["shutdown"]);
  session.abort();
  await runs;
});
