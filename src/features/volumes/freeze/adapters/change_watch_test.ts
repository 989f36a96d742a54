import assert from "node:assert/strict";
import { FILL_LIBRARY, mapLibrary, withFolder } from "@/tests/support/changing_trees.ts";
import { needing } from "@/tests/support/needs.ts";
import { withoutMargin } from "@/tests/support/patch_pair.ts";
import { until } from "@/tests/support/until.ts";
import { MARGIN_MS } from "../../disks/adapters/file_systems.ts";
import { Watch } from "./change_watch.ts";
import { Inotify } from "./inotify.ts";

const { test } = needing("mount rights", "python3");
const { signal } = new AbortController();

test("a watch finds writes to pages that were dirty, and leaves out a file that is only open", () =>
  withFolder(async (root, sh) => {
    await sh(FILL_LIBRARY);
    await using mapper = mapLibrary(root);
    await mapper.write("1st");
    const writtenMs = Date.now();
    await until("the timestamps have settled", () => Date.now() > writtenMs + MARGIN_MS);
    assert.equal(await Watch.maybeStart([`${root}/b`], signal), undefined, "it has few files");
    const start = async () => (await Watch.maybeStart([`${root}/a`, `${root}/b`], signal))!;
    const early = await start();
    assert.equal((await early.changes(signal))?.tops.length, 2, "a fault can still be under way");
    early.close();
    const minutesLater = withoutMargin();
    const watch = await start().finally(() => minutesLater[Symbol.dispose]());
    const tops = async () => (await watch.changes(signal))?.tops.toSorted();
    assert.deepEqual(await tops(), []);
    await mapper.write("end");
    assert.deepEqual(await tops(), [`${root}/b/db/mapped`, `${root}/b/db/unmapped`]);
    await sh("mv b c; mkdir b");
    assert.equal(await tops(), undefined);
  }));

test("a watch names the busy paths, or all data if it cannot vouch for the rest", () =>
  withFolder(async (root, sh) => {
    await sh("mkdir -p data/ram; cd data; touch still open closed written");
    const data = `${root}/data`;
    using _open = await Deno.open(`${data}/open`, { write: true });
    const closed = await Deno.open(`${data}/closed`, { write: true });
    const watch = (await Watch.maybeStart([data], signal, true))!;
    closed.close();
    await sh("cd data; echo 1 >written; mkdir new; touch new/file");
    const busy = ["closed", "new", "open", "written"].map((name) => `${data}/${name}`);
    assert.deepEqual((await watch.busyPaths(signal)).toSorted(), busy);
    await sh("mount -t tmpfs none data/ram");
    assert.deepEqual(await watch.busyPaths(signal), [data]);
    watch.close();
  }));

/** Changes files as `zfs rollback` does. A watch treats tmpfs like ZFS. */
async function withoutNotices(change: () => Promise<unknown>, watch: Watch): Promise<void> {
  const { drain } = Inotify.prototype;
  Inotify.prototype.drain = function () {
    drain.call(this, () => {});
  };
  try {
    await change();
    await watch.changes(signal);
  } finally {
    Inotify.prototype.drain = drain;
  }
}

test("a watch finds what a rollback has changed, removed, renamed and brought back", () =>
  withFolder(async (root, sh) => {
    const data = `${root}/data`;
    await sh(`mkdir data; mount -t tmpfs none data; cd data; mkdir old dir
      for i in $(seq 2100); do : >old/$i; done`);
    const filledMs = Date.now();
    await until("the next files are newer", () => Date.now() > filledMs + 50);
    await sh("cd data/dir; echo 2 >written; : >added; : >renamed");
    const watch = (await Watch.maybeStart([data], signal, true))!;
    const tops = async () => (await watch.changes(signal))?.tops.toSorted();
    assert.deepEqual(await tops(), []);
    const rollback = "cd data/dir; echo 1 >written; : >removed; rm added; mv renamed first";
    await withoutNotices(() => sh(rollback), watch);
    const names = ["added", "first", "removed", "renamed", "written"];
    assert.deepEqual(await tops(), names.map((name) => `${data}/dir/${name}`));
    await withoutNotices(() => sh("find data -exec touch {} +"), watch);
    assert.equal(await tops(), undefined);
  }));
