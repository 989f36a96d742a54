import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "../../base/log.ts";
import { RULES_LABEL } from "../../model/stacks/compose_labels.ts";
import type { Task, TaskStatus } from "../../model/tasks/task.ts";
import { DRAIN_LABEL, Draining } from "./draining.ts";

const STATUS: TaskStatus = { State: "running", ContainerStatus: { ContainerID: "c", PID: 7 } };
const balanced = (drain?: string): Task =>
  makeTask("t1", {
    NetworksAttachments: [{ NetworkID: "net", Addresses: ["10.0.0.3/24"] }],
    ServiceAnnotations: {
      Name: "web",
      Labels: drain === undefined ? {} : { [DRAIN_LABEL]: drain },
    },
  });

function setUp(task: Task, open = 0, isServed = false) {
  const clock = new ManualClock();
  const state = { open, remembered: false, done: false, failed: undefined as unknown };
  const draining = new Draining({
    clock,
    logger: silentLogger,
    isServed: () => isServed,
    connections: {
      inbound: () => Promise.resolve(state.open),
      remembered: (addresses) => {
        assert.deepEqual(addresses, ["10.0.0.3"]);
        return Promise.resolve(state.remembered);
      },
    },
  });
  const stop = new AbortController();
  const begin = () =>
    void draining.wait(task, STATUS, stop.signal).then(
      () => state.done = true,
      (error: unknown) => {
        state.failed = error;
      },
    );
  return { clock, state, draining, begin, stop };
}

Deno.test("a task that gets no balanced traffic stops at once", async () => {
  const { clock, state, begin } = setUp(makeTask("t1"), 5);
  begin();
  await clock.settle();
  assert.equal(state.done, true);
});

Deno.test("a stop that is tried again does not wait for another confirmation", async () => {
  const { clock, state, draining, begin } = setUp(balanced());
  begin();
  await clock.settle();
  draining.drained("t1");
  await clock.settle();
  assert.equal(state.done, true);
  state.done = false;
  begin();
  await clock.settle();
  assert.equal(state.done, true);
});

Deno.test("a task waits for the managers' confirmation, then for its connections", async () => {
  const { clock, state, draining, begin } = setUp(balanced(), 2);
  begin();
  await clock.advance(1_000);
  assert.equal(state.done, false);
  draining.drained("t1");
  await clock.advance(3_000);
  assert.equal(state.done, false);
  state.open = 0;
  await clock.advance(100);
  assert.equal(state.done, true);
});

Deno.test("the container stays until conntrack has dropped its connections, for 2 s at most", async () => {
  for (const forgetsAfterMs of [900, Infinity]) {
    const { clock, state, draining, begin } = setUp(balanced());
    state.remembered = true;
    draining.drained("t1");
    begin();
    await clock.advance(900);
    assert.equal(state.done, false);
    state.remembered = forgetsAfterMs === Infinity;
    await clock.advance(300);
    assert.equal(state.done, !state.remembered);
    await clock.advance(1_200);
    assert.equal(state.done, true);
  }
});

Deno.test("a confirmation that arrives before the task drains counts as well", async () => {
  const { clock, state, draining, begin } = setUp(balanced());
  draining.drained("t1");
  begin();
  await clock.settle();
  assert.equal(state.done, true);
});

Deno.test("both waits are limited: without managers to 20 s, with open connections to 10 s or the label's time", async () => {
  for (const [label, ms] of [[undefined, 30_000], ["1s", 21_000]] as const) {
    const { clock, state, begin } = setUp(balanced(label), 1);
    begin();
    await clock.advance(ms - 200);
    assert.equal(state.done, false, label);
    await clock.advance(400);
    assert.equal(state.done, true, label);
  }
});

Deno.test("0s turns draining off, and an abort ends it", async () => {
  const none = setUp(balanced("0s"), 1);
  none.begin();
  await none.clock.settle();
  assert.equal(none.state.done, true);
  const cut = setUp(balanced(), 1);
  cut.begin();
  await cut.clock.settle();
  cut.stop.abort(new Error("the agent stops"));
  await cut.clock.settle();
  assert.match(String(cut.state.failed), /the agent stops/);
});

Deno.test("under Compose's rules, only a task that another one can relieve is drained", async () => {
  const stopsAtOnce = async (
    isServed: boolean,
    more = {},
    DesiredState: Task["DesiredState"] = "shutdown",
  ) => {
    const ServiceAnnotations = {
      Name: "db",
      Labels: { [RULES_LABEL]: "compose", ...more },
    };
    const { clock, state, begin, stop } = setUp(
      { ...balanced(), ServiceAnnotations, DesiredState },
      1,
      isServed,
    );
    begin();
    await clock.settle();
    stop.abort();
    return state.done;
  };
  assert.equal(await stopsAtOnce(false), true);
  assert.equal(await stopsAtOnce(true), false);
  assert.equal(await stopsAtOnce(false, {}, "remove"), false);
  assert.equal(await stopsAtOnce(false, { [DRAIN_LABEL]: "5s" }), false);
});

Deno.test("under Compose's rules, the removal of the last task waits only for its connections", async () => {
  const ServiceAnnotations = { Name: "db", Labels: { [RULES_LABEL]: "compose" } };
  const { clock, state, begin } = setUp(
    { ...balanced(), ServiceAnnotations, DesiredState: "remove" },
    1,
  );
  state.remembered = true;
  begin();
  await clock.advance(1_000);
  assert.equal(state.done, false);
  state.open = 0;
  await clock.advance(100);
  assert.equal(state.done, true);
});
