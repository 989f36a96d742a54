import assert from "node:assert/strict";
import { formatDataKey, newDataKey, parseDataKey } from "./data_key.ts";

const UNLOCK = new Uint8Array(32).fill(5);

Deno.test("a data key can be read back, encrypted or not", () => {
  const key = newDataKey();
  assert.deepEqual(parseDataKey(formatDataKey(key)), key);
  const sealed = formatDataKey(key, UNLOCK);
  assert.deepEqual(parseDataKey(sealed, UNLOCK), key);
  assert.ok(!sealed.includes(formatDataKey(key).split(" ")[1]!.slice(0, 20)));
});

Deno.test("an encrypted data key needs the right unlock key", () => {
  const sealed = formatDataKey(newDataKey(), UNLOCK);
  assert.throws(() => parseDataKey(sealed), { kind: "unavailable", message: /fleet unlock/ });
  assert.throws(() => parseDataKey(sealed, new Uint8Array(32)), {
    kind: "unauthorized",
    message: /unlock key is wrong/,
  });
});

Deno.test("a damaged data key is reported as damaged", () => {
  const good = formatDataKey(newDataKey());
  for (const text of ["", "\n", "x", good.slice(0, -3), good + "x", good.replace("-1 ", "-2 ")]) {
    assert.throws(() => parseDataKey(text), { kind: "corrupt", message: /data key is damaged/ });
  }
});
