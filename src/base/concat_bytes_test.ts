import assert from "node:assert/strict";
import { concatBytes } from "./concat_bytes.ts";

Deno.test("concatBytes joins parts in order, including empty parts and views", () => {
  const view = Uint8Array.of(9, 3, 9).subarray(1, 2);
  const whole = concatBytes([Uint8Array.of(1, 2), new Uint8Array(0), view]);
  assert.deepEqual(whole, Uint8Array.of(1, 2, 3));
  assert.deepEqual(concatBytes([]), new Uint8Array(0));
});

Deno.test("concatBytes copies even a single part, so the caller can reuse its buffer", () => {
  const part = Uint8Array.of(1);
  const whole = concatBytes([part]);
  part[0] = 2;
  assert.deepEqual(whole, Uint8Array.of(1));
});
