import assert from "node:assert/strict";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { timeText } from "@/src/model/meta.ts";
import { endOldRuns } from "./restored_runs.ts";
import { FEATURES } from "@/src/wiring/features.ts";

Deno.test("runs that were in progress when the state was saved do not start again much later", () => {
  const now = Date.UTC(2026, 0, 15);
  const tx = new Transaction(new MemoryStore(FEATURES), now);
  const run = (hoursAgo: number, Index: number) => ({
    Due: timeText(now - hoursAgo * 3_600_000),
    State: "running" as const,
    Index,
  });
  tx.create("service", {
    ID: "s",
    Spec: {
      Name: "invoices",
      Labels: { "fleet.schedule": "0 3 * * *", "fleet.schedule.late": "1h" },
      Mode: { ReplicatedJob: {} },
    },
    Schedule: { Rule: "", After: timeText(now), Runs: [run(48, 1), run(0.5, 2)] },
  });
  endOldRuns(tx);
  const states = tx.get("service", "s")?.Schedule?.Runs.map(({ State }) => State);
  assert.deepEqual(states, ["failed", "running"]);
});
