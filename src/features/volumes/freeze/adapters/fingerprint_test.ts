import assert from "node:assert/strict";
import { until } from "@/tests/support/until.ts";
import { provesByTime } from "../../disks/adapters/file_systems.ts";
import { fingerprintOf } from "./fingerprint.ts";

const { signal } = new AbortController();

Deno.test("a fingerprint stays while files rest, and shows a write that keeps size and mtime", async () => {
  const root = await Deno.makeTempDir();
  try {
    const folders = ["rests", "written", "removed"].map((name) => `${root}/${name}`);
    for (const folder of folders) {
      await Deno.mkdir(folder);
      await Deno.writeTextFile(`${folder}/file`, "old");
      await Deno.utime(`${folder}/file`, 1, 1);
    }
    const take = () => Promise.all(folders.map((folder) => fingerprintOf([folder], signal)));
    // A change of the last moments proves nothing.
    assert.deepEqual(await take(), [undefined, undefined, undefined]);
    if (!provesByTime(root)) return;
    const settled = async () => {
      await until("the files have settled", async () => (await take()).every(Boolean));
      return await take();
    };
    const before = await settled();
    await Deno.writeTextFile(`${root}/written/file`, "new");
    await Deno.utime(`${root}/written/file`, 1, 1);
    await Deno.remove(`${root}/removed/file`);
    const isSame = (await settled()).map((text, index) => text === before[index]);
    assert.deepEqual(isSame, [true, false, false]);
  } finally {
    await Deno.remove(root, { recursive: true });
  }
});
