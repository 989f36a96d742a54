import assert from "node:assert/strict";
import { dropDraft, keepDraft, readDraft } from "./draft.ts";

Deno.test("a draft remembers which version of the stack it was begun with", () => {
  const values = new Map<string, string>();
  const storage = {
    getItem: (key: string) => values.get(key) ?? null,
    setItem: (key: string, value: string) => void values.set(key, value),
    removeItem: (key: string) => void values.delete(key),
  };
  assert.equal(readDraft(storage, "shop"), undefined);
  keepDraft(storage, "shop", { text: "services: {}", after: 5 });
  // Somebody else has deployed version 6 before the editor is opened again.
  assert.deepEqual(readDraft(storage, "shop"), { text: "services: {}", after: 5 });
  dropDraft(storage, "shop");
  assert.deepEqual([readDraft(storage, "shop"), values.size], [undefined, 0]);
});
