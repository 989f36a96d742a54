import assert from "node:assert/strict";
import { withLazyBuiltins } from "./lazy_builtins.ts";

const BUNDLE = `import { createRequire as make } from "node:module";
var __require = make(import.meta.url);
// npm/commander/15.1.0/lib/command.js
import path from "node:path";
import { stripVTControlCharacters as strip } from "node:util";
import { EventEmitter } from "node:events";
var heard = [], emitter = new EventEmitter();
emitter.on("e", (word) => heard.push(word)).on("e", () => heard.push(emitter.listenerCount("e")));
emitter.emit("e", "f");
// npm/yaml/2.9.1/dist/parse/parser.js
var own = __require("node:process"), bytes = __require("node:buffer");
// npm/@exodus/bytes/1.16.0/single-byte.node.js
import { isAscii } from "node:buffer";
var { Buffer: Buffer2 } = globalThis;
var shortcut = Buffer2 ?? globalThis.Buffer ?? isAscii(new Uint8Array(1));
// src/own.ts
import fs from "node:fs";
export default [path.basename("a/b"), strip("\\x1b[1mc"), own.env.LOG_TOKENS, \`\${bytes.Buffer.from("ZA==", "base64")}\`, __require("node:fs") === fs, ...heard, shortcut];
`;

Deno.test("the packages' built-in modules still work, and only fleet's own are imported", async () => {
  const text = withLazyBuiltins(new Map([["main.js", BUNDLE]])).get("main.js")!;
  assert.deepEqual(text.match(/^import .*/gm), ['import fs from "node:fs";']);
  const { default: results } = await import(
    `data:text/javascript,${encodeURIComponent(text)}`
  );
  assert.deepEqual(results, ["b", "c", undefined, "d", true, "f", 2, false]);
});

Deno.test("a rewrite that finds nothing fails the build", () => {
  const changed = new Map([[
    "main.js",
    BUNDLE.replace("node:buffer", "buffer"),
  ]]);
  assert.throws(
    () => withLazyBuiltins(changed),
    /node:buffer.*adapt lazy_builtins.ts/,
  );
});
