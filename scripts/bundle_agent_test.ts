import assert from "node:assert/strict";
import { minified } from "./bundle_agent.ts";

const SCRIPT = `
// A comment.
function failNow(text) { throw new Error(text); }
var viaArrow = (text) => { failNow(text); };
var Journal = class {
  #flush() { viaArrow("…"); }
  append() { this.#flush(); }
};
var Store = class _Store {
  static open() { return new _Store(); }
  constructor() { new Journal().append(); }
};
export function start() { Store.open(); }
`;

async function failureOf(script: string): Promise<{ message: string; callers: string[] }> {
  const { start } = await import(`data:text/javascript,${encodeURIComponent(script)}`);
  try {
    start();
  } catch (error) {
    const { message, stack = "" } = error as Error;
    return { message, callers: [...stack.matchAll(/at (.+) \(data:/g)].map(([, name]) => name!) };
  }
  assert.fail("the script did not throw");
}

Deno.test("a minified script is ASCII, without comments and indentation", async () => {
  assert.doesNotMatch(await minified(SCRIPT), /comment| {2}|[^ -~]/);
});

Deno.test("a minified script has the same names in its stack traces", async () => {
  const expected = await failureOf(SCRIPT);
  assert.equal(expected.callers.length, 7);
  assert.deepEqual(await failureOf(await minified(SCRIPT)), expected);
});
