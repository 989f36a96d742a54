import assert from "node:assert/strict";
import { giveByteName } from "./byte_names.ts";

Deno.test("a name that the disk refuses gets escapes, and replaces no file", async () => {
  const folder = await Deno.makeTempDir();
  try {
    // No disk renames a folder over a file, so this file makes the disk refuse the bytes.
    await Deno.writeTextFile(`${folder}/file`, "");
    await giveByteName(`${folder}/file`, folder, "\xe4");
    await Deno.mkdir(`${folder}/first`);
    await giveByteName(`${folder}/first`, folder, "\xe4");
    assert.ok((await Deno.stat(`${folder}/%xe4`)).isDirectory);
    await Deno.mkdir(`${folder}/second`);
    await assert.rejects(giveByteName(`${folder}/second`, folder, "\xe4"), /%xe4 exists/);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
