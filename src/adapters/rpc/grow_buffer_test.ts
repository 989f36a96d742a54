import assert from "node:assert/strict";
import { GrowBuffer } from "./grow_buffer.ts";

Deno.test("bytes that were taken stay as they are, whatever is appended or cleared later", () => {
  const buffer = new GrowBuffer(16);
  const pieces = [3, 0, 5, 7, 2, 40, 1, 16, 4].map((n, i) => new Uint8Array(n).fill(i + 1));
  const taken = pieces.map((piece) => {
    buffer.append(new Uint8Array([99]));
    buffer.clear(16);
    for (const byte of piece) buffer.append(new Uint8Array([byte]));
    return buffer.take();
  });
  assert.deepEqual(taken, pieces);
});

Deno.test("a small piece does not keep the memory of a large one alive", () => {
  const buffer = new GrowBuffer(16);
  for (const n of [1_000, 1]) buffer.append(new Uint8Array(n));
  buffer.take();
  buffer.append(new Uint8Array(1));
  assert.equal(buffer.take().buffer.byteLength, 16);
});
