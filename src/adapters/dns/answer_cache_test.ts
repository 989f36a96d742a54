import assert from "node:assert/strict";
import { AnswerCache } from "./answer_cache.ts";

const [WEB, API] = ["10.0.1.10", "10.0.1.11"];

/** Builds a fake DNS query: the two-byte `id`, followed by the bytes in `rest`. */
const question = (id: number, ...rest: number[]) => new Uint8Array([id >> 8, id & 255, ...rest]);

Deno.test("a cached answer serves the same question of the same client, whatever the question's id", () => {
  const cache = new AnswerCache<string>();
  const asked = question(1, 7, 8, 9);
  cache.add(WEB, asked, "mine");
  asked.fill(0);
  assert.equal(cache.find(WEB, question(2, 7, 8, 9)), "mine");
  assert.equal(cache.find(API, question(2, 7, 8, 9)), undefined);
  assert.equal(cache.find(WEB, question(2, 7, 8, 8)), undefined);
  assert.equal(cache.find(WEB, question(2, 7, 8, 9, 0)), undefined);
  cache.clear();
  assert.equal(cache.find(WEB, question(2, 7, 8, 9)), undefined);
});

Deno.test("a full cache is emptied before the next answer, and a long question is not cached", () => {
  const cache = new AnswerCache<number>();
  const nth = (i: number) => question(1, i >> 8, i & 255);
  const kept = () =>
    Array.from({ length: 5_000 }, (_, i) => i).filter((i) => cache.find(WEB, nth(i)) === i);
  for (let i = 0; i < 4_096; i++) cache.add(WEB, nth(i), i);
  assert.equal(kept().length, 4_096);
  cache.add(WEB, nth(4_096), 4_096);
  assert.deepEqual(kept(), [4_096]);
  const long = new Uint8Array(513);
  cache.add(WEB, long, 1);
  assert.equal(cache.find(WEB, long), undefined);
});

Deno.test("questions with the same hash do not get each other's answer", () => {
  const cache = new AnswerCache<string>();
  const first = question(1, 213, 108, 92, 99, 83);
  const second = question(1, 33, 127, 254, 123, 235);
  cache.add(WEB, first, "first");
  assert.equal(cache.find(WEB, second), undefined);
  cache.add(WEB, second, "second");
  assert.equal(cache.find(WEB, first), undefined, "it was replaced, so the hash is the same");
});
