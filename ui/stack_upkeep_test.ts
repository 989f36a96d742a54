import assert from "node:assert/strict";
import { whySpared } from "./stack_upkeep.ts";

Deno.test("actions on a stack repeat no job, and restart no stopped service", () => {
  const actions = (more: object) =>
    (["start", "restart", "stop"] as const).filter((action) =>
      !whySpared(action, { mode: "replicated", stopped: false, scheduled: false, ...more }, {
        running: 0,
        readiness: "running",
        wanted: 1,
        finished: 0,
        ...more,
      })
    );
  assert.deepEqual(actions({}), ["restart", "stop"]);
  assert.deepEqual(actions({ stopped: true }), ["start"]);
  assert.deepEqual(actions({ mode: "global" }), ["restart", "stop"]);
  assert.deepEqual(actions({ scheduled: true, finished: 1 }), ["stop"]);
  assert.deepEqual(actions({ mode: "replicated-job" }), []);
  assert.deepEqual(actions({ mode: "replicated-job", scheduled: true }), ["stop"]);
  assert.deepEqual(actions({ finished: 1 }), []);
});

Deno.test("an ended service can be started, and a finished one only on request", () => {
  const starts = (more: object, repeats = false): boolean =>
    !whySpared("start", { mode: "replicated", stopped: false, scheduled: false, ...more }, {
      ...{ running: 0, wanted: 1, finished: 0, readiness: "failed" as const, ...more },
    }, repeats);
  assert.ok(starts({}) && starts({ readiness: "blocked" }));
  assert.ok(starts({ readiness: "finished" }, true) && !starts({ readiness: "finished" }));
  for (const more of [{ mode: "replicated-job" }, { scheduled: true }, { running: 1 }]) {
    assert.ok(!starts(more, true));
  }
});
