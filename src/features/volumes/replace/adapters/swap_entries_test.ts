import assert from "node:assert/strict";
import { needing } from "@/tests/support/needs.ts";
import { LocalCopy } from "../../patch/adapters/agent/local_copy.ts";
import { foldersOf } from "./entries.ts";
import { OpenFolder } from "../../disks/adapters/open_folder.ts";
import { moveIn } from "./swap_entries.ts";
import { startInnerHelper } from "@/tests/support/inner_helper.ts";

const SOURCE = "system_u:object_r:var_t:s0\0";
const TARGET = "system_u:object_r:tmp_t:s0\0";

/** Without SELinux, root can set a label as any other attribute. */
const withLabels = needing("mount rights");

function labelOf(path: string): string | undefined {
  using folder = OpenFolder.at(path);
  return folder.label;
}

withLabels.test("copied data gets the SELinux label of its new folder, not of its source", async () => {
  const root = await Deno.makeTempDir();
  try {
    await Deno.mkdir(`${root}/source/new/inner`, { recursive: true });
    await Deno.mkdir(`${root}/target`);
    // The filter for the attributes `system.*` must not match a file.
    await Deno.writeTextFile(`${root}/source/system.log`, "kept");
    using top = OpenFolder.at(root);
    top.maybeSetLabel("source", SOURCE);
    top.maybeSetLabel("target", TARGET);
    assert.equal(labelOf(`${root}/source`), SOURCE);

    const parts = [{ from: `${root}/source`, to: `${root}/staged` }];
    await using copy = new LocalCopy(startInnerHelper, root, parts);
    await copy.pass({ isLive: false, signal: new AbortController().signal });
    assert.notEqual(labelOf(`${root}/staged`), SOURCE);

    const folders = await foldersOf(`${root}/staged`, {});
    await moveIn({ path: `${root}/target`, holes: [] }, `${root}/staged`, folders);
    assert.equal(labelOf(`${root}/target/new/inner`), TARGET);
    assert.equal(await Deno.readTextFile(`${root}/target/system.log`), "kept");
  } finally {
    await Deno.remove(root, { recursive: true });
  }
});
