import assert from "node:assert/strict";
import { addressesOf, counts, reserved } from "./task_counts.ts";

Deno.test("the tasks of a job count while they run, and a complete job needs none", () => {
  const job = { mode: "replicated-job", replicas: 2 } as const;
  const task = (state: string) => ({ state, desired: "complete" });
  assert.deepEqual(counts(job, [task("running"), task("running")]), { running: 2, wanted: 2 });
  assert.deepEqual(counts(job, [task("complete"), task("pending")]), { running: 0, wanted: 1 });
  assert.deepEqual(counts(job, [task("complete"), task("complete")]), { running: 0, wanted: 0 });
});

Deno.test("a service counts the replicas that it should have, and the tasks that stay", () => {
  const tasks = [
    { state: "running", desired: "running" },
    { state: "running", desired: "shutdown" },
    { state: "preparing", desired: "running" },
  ];
  assert.deepEqual(counts({ mode: "replicated", replicas: 3 }, tasks), { running: 1, wanted: 3 });
  assert.deepEqual(counts({ mode: "global", replicas: 0 }, tasks), { running: 1, wanted: 2 });
});

Deno.test("tasks hold addresses and resources until they end, whatever is desired", () => {
  const addresses = [{ network: "n", address: "10.0.1.5" }];
  const tasks = ["preparing", "running", "complete", "failed"].map((state) => ({
    ...{ state, addresses, cpus: 1e9, memory: 5 },
  }));
  assert.deepEqual([...addressesOf(tasks)], [["n", 2]]);
  assert.deepEqual(reserved(tasks), { cpus: 2e9, memory: 10, running: 1 });
});

Deno.test("a service that has finished lacks no task, but one that has failed does", () => {
  const wanted = (state: string) =>
    counts({ mode: "replicated", replicas: 1 }, [{ state, desired: "shutdown" }]).wanted;
  assert.deepEqual([wanted("complete"), wanted("failed")], [0, 1]);
});
