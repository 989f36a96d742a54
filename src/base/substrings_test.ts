import assert from "node:assert/strict";
import fc from "fast-check";
import { substringsOf } from "./substrings.ts";

Deno.test("one search finds the same texts as a search for each", () => {
  const unit = fc.constantFrom("a", "b", "€", "😀", "a".repeat(40));
  const candidates = fc.array(fc.string({ unit, maxLength: 4 }));
  fc.assert(
    fc.property(fc.string({ unit, maxLength: 20 }), candidates, (text, wanted) => {
      const expected = new Set(wanted.filter((one) => text.includes(one)));
      assert.deepEqual(substringsOf(text, wanted), expected);
    }),
    { numRuns: 500 },
  );
});
