import assert from "node:assert/strict";
import fc from "fast-check";
import { HEAD_BYTES, open, seal } from "./sealing.ts";

const KEY = new Uint8Array(32).fill(3);
const bytes = (text: string) => new TextEncoder().encode(text);

Deno.test("an encrypted record opens only with its key, and only at the place that it was encrypted for", () => {
  fc.assert(fc.property(fc.uint8Array({ maxLength: 4_000 }), fc.string(), (plain, place) => {
    const record = seal(KEY, plain, place);
    assert.equal(record.length, plain.length + HEAD_BYTES);
    assert.deepEqual(open(KEY, record, place), plain);
    assert.throws(() => open(KEY, record, place + "x"), { kind: "corrupt" });
    assert.throws(() => open(new Uint8Array(32), record, place), { kind: "corrupt" });
  }));
});

Deno.test("a changed bit or a truncation is detected, and the error names the record", () => {
  const record = seal(KEY, bytes("some words"), "entry 7");
  for (let bit = 0; bit < record.length * 8; bit++) {
    const changed = record.slice();
    changed[bit >> 3]! ^= 1 << (bit & 7);
    assert.throws(() => open(KEY, changed, "entry 7"), { kind: "corrupt", message: /^entry 7 is/ });
  }
  for (let length = 0; length < record.length; length++) {
    assert.throws(() => open(KEY, record.slice(0, length), "entry 7"), { kind: "corrupt" });
  }
});

Deno.test("two records with the same content have nothing in common", () => {
  const [a, b] = [seal(KEY, bytes("same"), "x"), seal(KEY, bytes("same"), "x")];
  assert.notDeepEqual(a.subarray(1, 13), b.subarray(1, 13));
  assert.notDeepEqual(a.subarray(HEAD_BYTES), b.subarray(HEAD_BYTES));
});

Deno.test("a large record is restored completely", () => {
  const plain = new Uint8Array(5_000_000).map((_, i) => i * 31);
  assert.deepEqual(open(KEY, seal(KEY, plain, "big"), "big"), plain);
});
