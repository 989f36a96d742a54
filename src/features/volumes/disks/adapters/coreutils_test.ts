import assert from "node:assert/strict";
import { copyProblem } from "./coreutils.ts";
import { withFolder } from "@/tests/support/changing_trees.ts";
import { needing } from "@/tests/support/needs.ts";
import { addOddities, printTrees } from "@/tests/support/tree_print.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";

const { test } = needing("mount rights", "rsync", "python3");

/** It runs in a process of its own, because other tests share the variable `PATH`. */
const WORK = `
  import { copyTree } from "${import.meta.resolve("./copy_at_rest.ts")}";
  import { flush } from "${import.meta.resolve("./folders.ts")}";
  import { OpenFolder } from "${import.meta.resolve("./open_folder.ts")}";
  import { treeSource } from "${import.meta.resolve("../../replace/adapters/tree_source.ts")}";
  const [root] = Deno.args;
  await copyTree(root + "/data", root + "/copy");
  await OpenFolder.at(root).move("copy", OpenFolder.at(root + "/other"), "data");
  await treeSource({}).write([root + "/data"], root + "/listed", new AbortController().signal);
  await flush(root);`;

test("copies and moves are exact without GNU's coreutils", () =>
  withFolder(async (root, sh) => {
    await sh(`mkdir bin data other listed; mount -t tmpfs none other; ${addOddities("data")}
      for name in cp mv sync; do echo '#!/bin/sh' >bin/$name; chmod +x bin/$name; done`);
    const env = { PATH: `${root}/bin:${Deno.env.get("PATH")}` };
    await must([Deno.execPath(), "eval", WORK, root], { env });
    const print = (folder: string) => sh(`test ! -e copy; cd ${folder}; ${printTrees(["data"])}`);
    for (const folder of ["other", `listed${root}`]) {
      assert.equal(await print(folder), await print("."));
    }
  }));

Deno.test("moves and copies need rsync only where cp cannot copy exactly", () => {
  const withoutRsync: string[] = [];
  assert.equal(copyProblem({ hasGnuCopies: true }, withoutRsync), undefined);
  assert.match(
    copyProblem({ hasGnuCopies: false }, withoutRsync)!,
    /needs rsync.* install .*rsync/,
  );
});
