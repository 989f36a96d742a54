import assert from "node:assert/strict";
import { packScripts } from "./pack_scripts.ts";
import { ScriptPack } from "./script_pack.ts";

const FAILING = `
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
function start() { Store.open(); }
export {
  start
};
`;

const pack = (chunks: Record<string, string>) => packScripts(new Map(Object.entries(chunks)));

/** Opens a pack with this text, and deletes its folder. */
function opened(text: string): { scripts: ScriptPack; folder: string } & Disposable {
  const folder = Deno.makeTempDirSync({ prefix: "a pack " });
  try {
    Deno.writeTextFileSync(`${folder}/test.pack`, text);
    const scripts = new ScriptPack(new URL(`file://${folder}/test.pack`));
    return { scripts, folder, [Symbol.dispose]: () => scripts.close() };
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
}

function failureOf({ start }: Record<string, unknown>): { message: string; callers: string[] } {
  try {
    (start as () => void)();
  } catch (error) {
    const { message, stack = "" } = error as Error;
    const frames = stack.matchAll(/at (.+) \((?:data:|.*\/failing\.js:)/g);
    return { message, callers: [...frames].map(([, name]) => name!) };
  }
  assert.fail("the script did not throw");
}

Deno.test("a packed script is ASCII, without comments and indentation", async () => {
  const text = (await pack({ "failing.js": FAILING })).replaceAll("\0", "");
  assert.doesNotMatch(text, /comment| {2}|[^ -~]/);
});

Deno.test("a packed script has the same names in its stack traces", async () => {
  const expected = failureOf(await import(`data:text/javascript,${encodeURIComponent(FAILING)}`));
  assert.equal(expected.callers.length, 7);
  using packed = opened(await pack({ "failing.js": FAILING }));
  assert.deepEqual(failureOf(packed.scripts.load("./failing.js")), expected);
});

Deno.test("a script runs once, at its first import, even if the pack was deleted", async () => {
  using packed = opened(
    await pack({
      "log.js": `var log = [];\nexport {\n  log as lines\n};`,
      "early.js": `import { lines } from "./log.js";\nlines.push("early");`,
      "late.js": `import "./early.js";\nimport { lines } from "./log.js";\nlines.push("late");`,
      "main.js": `import {\n  lines as log\n} from "./log.js";
import "./early.js";
log.push("main");
var later = () => import("./late.js");
export { later };`,
    }),
  );
  const later = packed.scripts.load("./main.js").later as () => Promise<unknown>;
  const { lines } = packed.scripts.load("./log.js");
  assert.deepEqual(lines, ["early", "main"]);
  await Promise.all([later(), later()]);
  assert.deepEqual(lines, ["early", "main", "late"]);
});

Deno.test("a script is strict, and has Node's modules and its own location", async () => {
  using packed = opened(
    await pack({
      "main.js": `import { basename as last } from "node:path";
import path from "node:path";
import * as os from "node:os";
var isStrict = (function () { return this === undefined; })();
var found = [isStrict, last(import.meta.url), path.sep, os.EOL, import.meta.dirname];
export { found };`,
    }),
  );
  const { found } = packed.scripts.load("./main.js");
  assert.deepEqual(found, [true, "main.js", "/", "\n", packed.folder]);
});

Deno.test("a module that would behave differently as a script fails the build", async () => {
  for (
    const [chunk, reason] of [
      ["var count = 0;\nfunction add() { count++; }\nexport { count };", /its export count/],
      ["var a;\nfunction set() { a ??= 1; }\nexport { a as b };", /its export a/],
      ["var load = (name) => import(name);", /import\(\)/],
      ["var isMain = import.meta.main;", /import\.meta/],
      ["await 1;", /await|Unexpected/],
      ['export * from "node:fs";', /export/i],
    ] as const
  ) await assert.rejects(pack({ "main.js": chunk }), reason);
});

Deno.test("a pack that is cut off is refused", async () => {
  const text = await pack({ "failing.js": FAILING });
  for (const length of [5, text.length - 1]) {
    assert.throws(() => opened(text.slice(0, length)), /is cut off/);
  }
});

Deno.test("chunks that import each other are refused", async () => {
  const circle = { "a.js": `import "./b.js";`, "b.js": `import { a } from "./a.js";` };
  await assert.rejects(pack(circle), /a\.js cannot be packed: it imports itself/);
});
