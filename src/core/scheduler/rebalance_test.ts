import assert from "node:assert/strict";
import { timeText } from "../../model/meta.ts";
import type { Change } from "../../model/view.ts";
import { MemoryStore } from "../store/memory_store.ts";
import { planRebalance } from "./rebalance.ts";
import { FEATURES } from "../../wiring/features.ts";

const NOW = Date.UTC(2026, 0, 1);
const META = { Version: { Index: 0 }, CreatedAt: timeText(NOW), UpdatedAt: "" };

/**
 * Builds a store with one service that is spread over zones. `nodes` gives each node's zone and its
 * number of tasks.
 */
function storeOf(nodes: Record<string, { zone: string; tasks: number }>): MemoryStore {
  const Placement = { Preferences: [{ Spread: { SpreadDescriptor: "node.labels.zone" } }] };
  const changes: Change[] = [{
    op: "create",
    table: "service",
    object: { ...META, ID: "s", Spec: { Name: "web", TaskTemplate: { Placement } } },
  }];
  for (const [ID, { zone, tasks }] of Object.entries(nodes)) {
    const object = {
      ...META,
      ID,
      Spec: { Labels: { zone } },
      Role: "worker" as const,
      Status: { State: "ready" as const },
    };
    changes.push({ op: "create", table: "node", object });
    for (let i = 1; i <= tasks; i++) {
      const object = {
        ...META,
        ID: `${ID}-${i}`,
        ServiceID: "s",
        NodeID: ID,
        Spec: { Placement },
        Status: { State: "running" as const },
        DesiredState: "running" as const,
      };
      changes.push({ op: "create", table: "task", object });
    }
  }
  const store = new MemoryStore(FEATURES);
  store.apply(1, changes);
  return store;
}

Deno.test("a plan moves each task once, and fills the zones evenly", () => {
  const store = storeOf({
    n1: { zone: "a", tasks: 0 },
    n3: { zone: "b", tasks: 0 },
    n5: { zone: "a", tasks: 6 },
  });
  const moves = planRebalance(store, { nowMs: NOW });
  assert.deepEqual(moves.map(({ taskId, from, to }) => `${taskId}: ${from} > ${to}`), [
    "n5-6: n5 > n3",
    "n5-5: n5 > n3",
    "n5-4: n5 > n3",
    "n5-3: n5 > n1",
  ]);
});
