import assert from "node:assert/strict";
import { until } from "@/tests/support/until.ts";
import { Recent } from "./recent.ts";

Deno.test("recent values are read once, and the oldest makes room", async () => {
  const recent = new Recent<number>({ keepMs: 60_000, maxValues: 2 });
  let reads = 0;
  const get = (key: string) => recent.getOrRead(key, () => Promise.resolve(++reads));
  const values = [];
  for (const key of ["a", "b", "a", "c", "b", "a"]) values.push(await get(key));
  assert.deepEqual(values, [1, 2, 1, 3, 2, 4]);
  assert.deepEqual([recent.take("a"), recent.take("a"), recent.take("c")], [4, undefined, 3]);
});

Deno.test("a value is read again after its time", async () => {
  const recent = new Recent<string>({ keepMs: 1, maxValues: 1 });
  recent.keep("key", "old");
  const get = () => recent.getOrRead("key", () => Promise.resolve("new"));
  await until("the value is new", async () => await get() === "new");
  recent.take("key");
});
