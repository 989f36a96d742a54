import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { latin1Bytes, latin1Text } from "./latin1.ts";

Deno.test("every byte is the character with its code, also in a long text", () => {
  const bytes = Uint8Array.from({ length: 300_001 }, (_, i) => i % 256);
  const text = latin1Text(bytes);
  assert.equal(text, Buffer.from(bytes).toString("latin1"));
  assert.deepEqual(latin1Bytes(text), bytes);
});

Deno.test("a character that is no byte is refused", () => {
  assert.throws(() => latin1Bytes("a€"), TypeError);
});
