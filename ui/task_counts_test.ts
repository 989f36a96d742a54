import assert from "node:assert/strict";
import { addressesOf, reserved } from "./task_counts.ts";

Deno.test("tasks hold addresses and resources until they end, whatever is desired", () => {
  const addresses = [{ network: "n", address: "10.0.1.5" }];
  const tasks = ["preparing", "running", "complete", "failed"].map((state) => ({
    ...{ state, addresses, cpus: 1e9, memory: 5 },
  }));
  assert.deepEqual([...addressesOf(tasks)], [["n", 2]]);
  assert.deepEqual(reserved(tasks), { cpus: 2e9, memory: 10, running: 1 });
  assert.equal(reserved(tasks, "down").running, 0);
});
