import assert from "node:assert/strict";
import { isSameJson } from "./same_json.ts";

Deno.test("a JSON value equals its copy, and no value that only looks like it", () => {
  const texts = `null 0 1 "1" "" false [] {} [1] [1,2] [2,1] [[1]] {"0":1} {"0":1,"length":1}
    {"a":null} {"b":null} {"a":{}} {"a":[]} {"a":null,"b":null} {"__proto__":{}}`.split(/\s+/);
  for (const a of texts) {
    for (const b of texts) {
      assert.equal(isSameJson(JSON.parse(a), JSON.parse(b)), a === b, `${a} and ${b}`);
    }
  }
});

Deno.test("the order of fields does not matter", () => {
  assert.ok(isSameJson({ a: 1, b: [{ c: 2, d: 3 }] }, { b: [{ d: 3, c: 2 }], a: 1 }));
});
