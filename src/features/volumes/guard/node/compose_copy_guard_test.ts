import assert from "node:assert/strict";
import { FakeExecutor } from "@/tests/support/fake_executor.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "@/src/base/log.ts";
import { CopyGuard } from "./compose_copy_guard.ts";

const never = new AbortController().signal;

/** A node with one running task, on whose data `copy` lets Compose create a container. */
async function node({ isDatabase = true } = {}) {
  const [clock, executor, stop] = [new ManualClock(), new FakeExecutor(), new AbortController()];
  const engine = { copies: [] as boolean[], isAway: false, wake: () => {} };
  const guard = new CopyGuard({
    clock,
    logger: silentLogger,
    watch(wake, signal) {
      engine.wake = wake;
      return new Promise((resolve) => signal.addEventListener("abort", () => resolve()));
    },
    async *stop([task]) {
      if (engine.isAway) throw new Error("no answer");
      for (const HasRun of engine.copies.splice(0)) {
        const copy = { Container: "shop-db-1", Data: "rows", HasRun, Stays: false };
        yield { task: task!, isDatabase, copy };
      }
    },
  });
  const task = makeTask("t1", {
    ServiceAnnotations: { Name: "shop_db", Labels: { "com.docker.stack.namespace": "shop" } },
    Spec: { ContainerSpec: { Mounts: [{ Type: "volume", Source: "rows", Target: "/data" }] } },
  });
  const runs = guard.run(stop.signal);
  const controller = guard.guard(task, executor.controller(task));
  await controller.prepare(never);
  await controller.start(never);
  const copy = async (hasRun: boolean) => {
    engine.copies.push(hasRun);
    engine.wake();
    await clock.advance(1);
  };
  const dispose = () => (stop.abort(), runs);
  return { clock, executor, engine, guard, task, controller, copy, [Symbol.asyncDispose]: dispose };
}

Deno.test("a copy that never ran is reported for a while, and restarts nothing", async () => {
  await using n = await node();
  void n.controller.wait(never);
  await n.copy(false);
  assert.deepEqual(n.guard.stopped().map(({ Container }) => Container), ["shop-db-1"]);
  assert.deepEqual(n.executor.running(), ["t1"]);
  await n.clock.advance(2 * 60 * 60_000);
  assert.deepEqual(n.guard.stopped(), []);
});

Deno.test("a database restarts once after a copy has run, even during its start", async () => {
  await using n = await node();
  await n.copy(true);
  const { interrupted, byPerson, reason } = await n.controller.wait(never);
  assert.deepEqual([interrupted, byPerson], [true, false]);
  assert.match(reason!, /second copy/);
  await n.controller.resume!(never, {});
  void n.controller.wait(never);
  await n.copy(false);
  assert.deepEqual(n.executor.running(), ["t1"]);
  assert.equal(n.guard.stopped()[0]!.HasRun, true);
});

Deno.test("an app without a database keeps running", async () => {
  await using n = await node({ isDatabase: false });
  void n.controller.wait(never);
  await n.copy(true);
  assert.deepEqual(n.executor.running(), ["t1"]);
});

Deno.test("a failed stop is tried again, and a stopped task has no copies", async () => {
  await using n = await node();
  n.engine.isAway = true;
  await n.copy(false);
  n.engine.isAway = false;
  await n.clock.advance(1_000);
  assert.deepEqual(n.engine.copies, []);
  await n.controller.shutdown(never);
  await n.copy(true);
  assert.deepEqual(n.engine.copies, [true]);
});

Deno.test("a task that its second controller has stopped leaves Compose's containers alone", async () => {
  await using n = await node();
  await n.guard.guard({ ...n.task }, n.executor.controller(n.task)).shutdown(never);
  await n.copy(true);
  assert.deepEqual(n.guard.stopped(), []);
});
