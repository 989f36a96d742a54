import assert from "node:assert/strict";
import { inOnePiece } from "@/src/base/one_piece.ts";
import { byteStream, upTo, whole } from "./bytes.ts";

/** Yields 1, 1, 1, then 2, 2, 2, then 3, 3, 3, all in the same buffer. */
// deno-lint-ignore require-await -- all pieces exist already
async function* reusing(): AsyncGenerator<Uint8Array> {
  const buffer = new Uint8Array(3);
  for (const value of [1, 2, 3]) yield buffer.fill(value);
}
const ALL = new Uint8Array([1, 1, 1, 2, 2, 2, 3, 3, 3]);

Deno.test("pieces that share a buffer are collected correctly", async () => {
  assert.deepEqual(await whole(reusing(), 9), ALL);
  assert.deepEqual(await new Response(byteStream(reusing())).bytes(), ALL);
});

Deno.test("a reader with a small buffer gets a piece in several reads", async () => {
  const reader = byteStream(reusing()).getReader({ mode: "byob" });
  const read: number[] = [];
  for (;;) {
    const { done, value } = await reader.read(new Uint8Array(2));
    if (done) break;
    read.push(...value);
  }
  assert.deepEqual(read, [...ALL]);
});

Deno.test("bytes that end too early are an error, so that no client waits for the rest", async () => {
  await assert.rejects(
    Array.fromAsync(upTo(inOnePiece(new Uint8Array(3)), 5)),
    /2 bytes too early/,
  );
});
