import assert from "node:assert/strict";
import { sleep } from "../../base/clock.ts";
import { silentLogger as logger } from "../../base/log.ts";
import type { Controller, Executor } from "../../core/task/controller.ts";
import { step } from "../../core/task/step.ts";
import { isEvicted } from "../../model/tasks/task.ts";
import { AsyncTime } from "@/tests/sim/control/async_time.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { type Ban, LeasedTasks } from "./leased_tasks.ts";

Deno.test("a ban kills a task in time although its start was under way, and is no failure", async () => {
  const clock = new AsyncTime();
  const { signal } = new AbortController();
  const killed = Promise.withResolvers<void>();
  const state: { runs: boolean; killedAtMs?: number; ban?: Ban } = { runs: false };
  // The engine takes 2 s to start a container that never gets healthy and ignores SIGTERM.
  const controller = {
    async start() {
      await sleep(clock, 2_000);
      state.runs = true;
      await killed.promise;
      throw new Error("exit 137");
    },
    async shutdown(_signal, maxGraceMs = 600_000) {
      if (!state.runs) return;
      await sleep(clock, maxGraceMs);
      state.killedAtMs ??= clock.monotonic();
      killed.resolve();
    },
    facts: () => Promise.resolve({}),
  } satisfies Partial<Controller>;
  const tasks = new LeasedTasks({ clock, logger, signal, banOf: () => state.ban });
  const task = makeTask("db", {
    DesiredState: "running",
    container: { Mounts: [{ Type: "volume", Source: "data", Target: "/data" }] },
  });
  const guarded = tasks.guard({ controller: () => controller } as unknown as Executor);
  const now = () => clock.now();
  const ended = step(task, { State: "starting" }, guarded.controller(task), { now, signal });
  state.ban = { graceMs: 5_000, reason: "cut off" };
  tasks.enforce();
  await clock.pass(10_000);
  assert.equal(state.killedAtMs, 5_000);
  const Status = (await ended)!;
  assert(isEvicted({ ...task, Status }) && Status.Err === "cut off");
});
