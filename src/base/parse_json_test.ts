import assert from "node:assert/strict";
import { MAX_BACKSLASHES, MAX_JSON_DEPTH, parseJson, parseJsonInTurns } from "./parse_json.ts";

Deno.test("brackets inside strings do not count as nesting", () => {
  for (
    const value of [
      { a: ["[[[[", '"{{{', "\\", '\\"[', { b: null }], "]": "}" },
      Array.from({ length: 1_000 }, () => [{}]),
      "[".repeat(1_000),
    ]
  ) assert.deepEqual(parseJson(JSON.stringify(value)), value);
  assert.throws(() => parseJson('{"a":'), SyntaxError);
  assert.throws(() => parseJson('"\\'), SyntaxError);
});

Deno.test("JSON that is nested too deeply is refused before it is parsed", () => {
  const nested = (depth: number) => `${"[".repeat(depth)}${"]".repeat(depth)}`;
  assert.ok(parseJson(nested(MAX_JSON_DEPTH)));
  // Only the first text is valid JSON. For the others, the parser would throw a SyntaxError.
  const texts = [nested(MAX_JSON_DEPTH + 1), "[".repeat(3_000_000), '{"a":'.repeat(1_000_000)];
  for (const text of texts) {
    assert.throws(() => parseJson(text), { kind: "invalid", message: /deeper than 64/ });
  }
});

Deno.test("a long text is checked in turns, and brackets in its strings still count for nothing", async () => {
  const value = ['"[,'.repeat(2_500_000), [1]];
  assert.deepEqual(await parseJsonInTurns(JSON.stringify(value), 3), value);
  await assert.rejects(parseJsonInTurns(JSON.stringify([...value, 2]), 3), /more than 3 values/);
});

Deno.test("a long text may have escapes up to the limit", async () => {
  const most = "\\".repeat(MAX_BACKSLASHES / 2);
  assert.ok(await parseJsonInTurns(JSON.stringify(most), 1) === most);
  await assert.rejects(parseJsonInTurns(JSON.stringify(`${most}\n`), 1), /16777216 backslashes/);
});
