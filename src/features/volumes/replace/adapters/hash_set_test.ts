import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { HashSet } from "./hash_set.ts";

Deno.test("a stored set has the first 8 bytes of each text's SHA-1", () => {
  const texts = ["", "/a", "/caf\xe9", "/\xff".repeat(5_000), "/b".repeat(40)];
  const hashes = texts.map((text) => hash("sha1", text, "buffer").readBigUInt64BE());
  const stored = new HashSet(new Uint8Array(BigUint64Array.from(hashes).buffer));
  for (const text of texts) {
    assert.ok(stored.has(text));
    assert.ok(!stored.has(`${text}x`));
  }
});
