import assert from "node:assert/strict";
import fc from "fast-check";
import type { TaskRow } from "@/src/api/ui/rows.ts";
import { type TaskChange, TaskLists } from "./task_lists.ts";

const task = fc.record({
  id: fc.constantFrom("a", "b", "c", "d", "e", "f"),
  node: fc.constantFrom("", "n1", "n2"),
  service: fc.constantFrom("s1", "s2"),
  slot: fc.integer({ min: 1, max: 3 }),
  state: fc.constantFrom("running", "failed"),
  isThere: fc.boolean(),
});

Deno.test("lists that are updated by changes equal new lists of all tasks", () => {
  fc.assert(fc.property(fc.array(fc.uniqueArray(task, { selector: ({ id }) => id })), (batches) => {
    const lists = new TaskLists();
    const tasks = new Map<string, TaskRow>();
    for (const batch of batches) {
      const changes = batch.map(({ isThere, ...row }): TaskChange => {
        const last = tasks.get(row.id);
        const now = { ...row, serviceName: row.service, created: 0 } as unknown as TaskRow;
        if (isThere) tasks.set(row.id, now);
        else tasks.delete(row.id);
        return [last, isThere ? now : undefined];
      });
      const before = [...lists.byNode].map(([name, list]) => [name, list, [...list]] as const);
      lists.apply(changes);
      const all = new TaskLists();
      all.reset(tasks.values());
      assert.deepEqual(new Map(lists.byNode), new Map(all.byNode));
      assert.deepEqual(new Map(lists.byService), new Map(all.byService));
      const touched = new Set(changes.flat().map((row) => row?.node));
      for (const [name, list, content] of before) {
        assert.deepEqual(list, content, "a list that was drawn does not change");
        if (!touched.has(name)) assert.equal(lists.byNode.get(name), list);
      }
    }
  }));
});
