import assert from "node:assert/strict";
import { readText } from "./read_text.ts";

const tooLong = (): Error => new Error("too long");

Deno.test("readText joins a split character, and its limit counts bytes", async () => {
  const chunks = [...new TextEncoder().encode("a€")].map((byte) => Uint8Array.of(byte));
  assert.equal(await readText(chunks, { maxBytes: 4, tooLong }), "a€");
  await assert.rejects(readText(chunks, { maxBytes: 3, tooLong }), /too long/);
});

Deno.test("readText cancels a source that exceeds the limit", async () => {
  let isCancelled = false;
  const endless = new ReadableStream<Uint8Array>({
    pull: (out) => out.enqueue(new Uint8Array(3)),
    cancel: () => void (isCancelled = true),
  });
  await assert.rejects(readText(endless, { maxBytes: 10, tooLong }), /too long/);
  assert.ok(isCancelled);
});
