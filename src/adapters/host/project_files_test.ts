import assert from "node:assert/strict";
import { examinePath } from "./project_files.ts";

Deno.test("a file's last change has milliseconds, and ignores a date that was set", async () => {
  const file = await Deno.makeTempFile();
  const changedAtMs = async () => (await examinePath(file, Deno.readFile)).changedAtMs!;
  try {
    const madeMs = Number((await Deno.stat(file)).mtime);
    assert.equal(await changedAtMs(), madeMs);
    for (const dateMs of [0, madeMs + 86_400_000]) {
      await Deno.utime(file, new Date(dateMs), new Date(dateMs));
      const ms = await changedAtMs();
      assert.ok(ms > madeMs - 1_000 && ms < Date.now() + 1_000, `${ms}`);
    }
  } finally {
    await Deno.remove(file);
  }
});
