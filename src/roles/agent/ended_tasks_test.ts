import assert from "node:assert/strict";
import { FakeExecutor } from "@/tests/support/fake_executor.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "../../base/log.ts";
import { keepEnded } from "./ended_tasks.ts";
import type { Worker } from "./worker.ts";
import { Faults } from "../../base/faults.ts";

Deno.test("a container that cannot be stopped does not keep those of other ended tasks running", async () => {
  const clock = new ManualClock();
  const running = new Set(["t1", "t2"]);
  const executor = Object.assign(new FakeExecutor(), {
    runningTaskIds: () => Promise.resolve([...running]),
    watchStarts: () => () => {},
  });
  const worker: Pick<Worker, "stopEnded" | "tasks"> = {
    tasks: () => [{ task: makeTask("t1"), status: { State: "failed" } }],
    stopEnded(id) {
      if (id === "t1") return Promise.reject(new Error("did not receive an exit event"));
      return Promise.resolve(running.delete(id));
    },
  };
  const stop = new AbortController();
  const faults = new Faults(clock);
  const parts = { worker: worker as Worker, executor, clock, logger: { ...silentLogger, faults } };
  const watch = keepEnded(parts, stop.signal);
  await clock.advance(20_000);
  assert.deepEqual([...running], ["t1"]);
  await clock.advance(120_000);
  assert.deepEqual(faults.listed(), { "container-stuck": "did not receive an exit event" });
  stop.abort();
  await watch;
});
