import assert from "node:assert/strict";
import { Remembered } from "./remembered.ts";

Deno.test("the answers that were used last are remembered, as far as they fit", async () => {
  const remembered = new Remembered('"a""b"'.length);
  const asked: string[] = [];
  for (const question of ["a", "b", "a", "too long", "c", "a", "b", "too long"]) {
    const answer = await remembered.answer(question, async () => (asked.push(question), question));
    assert.equal(answer, question);
  }
  assert.deepEqual(asked, ["a", "b", "too long", "c", "b", "too long"]);
});

Deno.test("neither a failure nor a caller's change of the answer is remembered", async () => {
  const remembered = new Remembered(100);
  await assert.rejects(remembered.answer("a", () => Promise.reject(new Error("busy"))));
  (await remembered.answer("a", async () => [1])).push(2);
  assert.deepEqual(await remembered.answer("a", async () => [3]), [1]);
});
