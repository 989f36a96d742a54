/** Formats that people see in many places have one definition, so that they stay alike. */
import assert from "node:assert/strict";
import { sourceFiles, sourceText } from "./source_files.ts";

const DEFINITIONS: Readonly<Record<string, RegExp>> = {
  "src/base/ids.ts": /(const|function) shortId\b/,
  "src/model/meta.ts": /slice\(0, 16\)\.replace\("T"/,
  "src/model/images/image_digest.ts": /image\w*\)?\??\.(split\("@"|replace\(\/\(?@)/i,
};

Deno.test("short ids, times without seconds and the cut of a digest have one definition each", async () => {
  const files = await sourceFiles(["src", "cli", "ui"]);
  for (const [owner, pattern] of Object.entries(DEFINITIONS)) {
    assert.deepEqual(files.filter((file) => pattern.test(sourceText(file))), [owner]);
  }
});
