import assert from "node:assert/strict";
import { removeLinksOut } from "./clone_files.adapters.ts";

Deno.test("a link stays only if it leads to files inside the clone's folder", async () => {
  const top = await Deno.makeTempDir();
  try {
    const root = `${top}/clone`;
    for (const folder of [`${root}/data/real`, `${top}/original/inner`]) {
      await Deno.mkdir(folder, { recursive: true });
    }
    await Deno.symlink("real", `${root}/data/inside`);
    await Deno.symlink(`${top}/original`, `${root}/data/absolute`);
    await Deno.symlink("../../original", `${root}/data/relative`);
    await Deno.symlink("absolute", `${root}/data/chained`);
    await Deno.symlink(`${top}/later`, `${root}/data/dangling`);
    const names = ["inside", "chained", "absolute", "relative/inner", "dangling"]
      .map((name) => `${root}/data/${name}`);

    assert.deepEqual(await removeLinksOut(root, names), names.slice(1));
    const left = await Array.fromAsync(Deno.readDir(`${root}/data`), ({ name }) => name);
    assert.deepEqual(left.sort(), ["inside", "real"]);
    assert.ok((await Deno.stat(`${top}/original/inner`)).isDirectory);
  } finally {
    await Deno.remove(top, { recursive: true });
  }
});
