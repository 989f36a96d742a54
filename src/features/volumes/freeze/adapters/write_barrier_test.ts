import assert from "node:assert/strict";
import { mapLibrary, withFolder } from "@/tests/support/changing_trees.ts";
import { needing } from "@/tests/support/needs.ts";
import { withoutMargin } from "@/tests/support/patch_pair.ts";
import { awaitWrites } from "./write_barrier.ts";

const { test } = needing("mount rights", "python3");
const { signal } = new AbortController();

for (const type of ["disk", "tmpfs"]) {
  test(`a mapped file on a ${type} is in doubt while it can change without a new ctime`, () =>
    withFolder(async (root, sh) => {
      await sh(`mkdir b; ${type === "tmpfs" ? "mount -t tmpfs none b" : ":"}
        mkdir b/db; for name in mapped unmapped idle; do printf old >b/db/$name; done`);
      await using library = mapLibrary(root);
      await library.write("end");
      const inDoubt = async () => [...await awaitWrites([`${root}/b`], signal)].sort();
      // On a tmpfs, a program can have written to a mapping and closed the file.
      const always = type === "tmpfs" ? ["idle", "mapped", "unmapped"] : [];
      const pathsOf = (names: string[]) => names.map((name) => `${root}/b/db/${name}`);
      assert.deepEqual(await inDoubt(), pathsOf(type === "tmpfs" ? always : ["mapped"]));
      using _ = withoutMargin();
      assert.deepEqual(await inDoubt(), pathsOf(always));
    }));
}
