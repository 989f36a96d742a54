import assert from "node:assert/strict";
import { codeOnly, specifiersIn } from "./source_files.ts";

/** The samples say `IMPORT`, or the other tests would take them for this file's own imports. */
const found = (sample: string) => specifiersIn(sample.replaceAll("IMPORT", "import"));

const NO_COMMENTS = [
  "// Reads /proc/*/mounts.",
  'const all = "/dev/*";',
  "const all = `${root}/*`;",
  "const all = `${root ? `${root}/*` : name}/*`;",
  "const slashes = /^\\/*/;",
  "const tick = /`/;",
];

Deno.test("an import is found in each of its forms, and not in a comment", () => {
  const samples = [
    'IMPORT type { A } from "a";',
    'IMPORT {\n  one, // the node\'s own\n} from "a";',
    'IMPORT "a";',
    'type A = IMPORT("a").A;',
    "await IMPORT(`a`);",
    'await IMPORT("a", { with: { type: "json" } });',
    '// IMPORT "b";\n/* IMPORT "c"; */\nIMPORT "a";',
  ];
  for (const sample of samples) assert.deepEqual(found(sample), ["a"], sample);
});

Deno.test("what only looks like the start of a comment hides no import and no effect", () => {
  for (const line of NO_COMMENTS) {
    const sample = `${line}\nIMPORT "a";\nDate.now();\n/** The \`console\`. */`;
    assert.deepEqual(found(sample), ["a"], line);
    assert.deepEqual(codeOnly(sample).split("\n").slice(2), ["Date.now();", " "], line);
  }
});
