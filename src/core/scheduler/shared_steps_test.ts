import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { settingLabels } from "../../model/containers/container_settings.ts";
import type { Mount } from "../../model/containers/container_spec.ts";
import type { Service } from "../../model/services/service.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import { hasSharedSteps, SharedSteps } from "./shared_steps.ts";

const specOf = (Image: string, Mounts: Mount[] = [], per_replica = false): Task["Spec"] => ({
  ContainerSpec: {
    ...{ Image, Mounts },
    Labels: settingLabels({ pre_start: [{ command: ["migrate"], per_replica }] }),
  },
});
const RUNS = { Status: { State: "running" }, RunningAt: "2026-01-01T00:00:00Z" } as const;

/** What becomes of the pending tasks of the slots 2 and 3, which get the node n1. */
function fates(Spec: Task["Spec"], ...others: Partial<Task>[]): string[] {
  const task = (more: Partial<Task>, i: number): Task => ({
    ...makeTask(`t${i}`, { Spec, Slot: 1, NodeID: "n1", DesiredState: "running", ...more }),
    CreatedAt: String(i),
  });
  const view = { tasksOfService: () => others.map(task) } as unknown as View;
  const steps = new SharedSteps(view, { ID: "s", Spec: { TaskTemplate: Spec } } as Service);
  return [2, 3].map((Slot) => task({ Slot }, 9)).map((one) =>
    steps.waitOf(one) ? "waits" : steps.admit(one).SkipsSteps ? "skips" : "runs"
  );
}

Deno.test("one replica runs pre_start, and the others wait and then skip it", () => {
  const spec = specOf("v2");
  assert.deepEqual(fates(spec), ["runs", "waits"]);
  assert.deepEqual(fates(spec, { Status: { State: "starting" } }), ["waits", "waits"]);
  assert.deepEqual(fates(spec, { ...RUNS, NodeID: "n2" }), ["skips", "skips"]);
  assert.deepEqual(fates(spec, { Status: { State: "complete" } }), ["skips", "skips"]);
  assert.deepEqual(fates(spec, { Status: { State: "failed" } }), ["runs", "waits"]);
  assert.equal(hasSharedSteps(makeTask("t", { Spec: specOf("v2", [], true) })), false);
});

Deno.test("pre_start runs again for another spec, and for the data of another node", () => {
  const [spec, old] = [specOf("v2"), { ...RUNS, Spec: specOf("v1") }];
  assert.deepEqual(fates(spec, old), ["runs", "waits"]);
  assert.deepEqual(fates(spec, { ...RUNS, DesiredState: "shutdown" }, old), ["runs", "waits"]);
  const withData = specOf("v2", [{ Type: "volume", Source: "data", Target: "/data" }]);
  assert.deepEqual(fates(withData, RUNS), ["skips", "skips"]);
  assert.deepEqual(fates(withData, { ...RUNS, NodeID: "n2" }), ["runs", "waits"]);
});

Deno.test("a replacement that waits for its turn holds up no other replica", () => {
  const retry = { Status: { State: "ready" }, DesiredState: "ready", RestartCount: 1 } as const;
  assert.deepEqual(fates(specOf("v2"), { ...RUNS, Spec: specOf("v1") }, retry), ["runs", "waits"]);
});
