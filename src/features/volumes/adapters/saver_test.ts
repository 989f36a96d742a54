import assert from "node:assert/strict";
import { withBackups } from "../../../../tests/support/backup_node.ts";
import { withFolder } from "../../../../tests/support/changing_trees.ts";
import { needing } from "../../../../tests/support/needs.ts";
import { partsOf } from "./snapshot_tags.ts";

const { test } = needing("mount rights", "restic");
const { signal } = new AbortController();

test("a snapshot has nested parts, the target of a nested link, a mount inside and its parents", () =>
  withBackups(({ backups, backup }) =>
    withFolder(async (root, sh) => {
      await sh(`mkdir -p data/db data/child data/.fleet-old .fleet-new/fast; chown 7:8 .
        mount -t tmpfs none data/child; ln -s ../.fleet-new/fast data/link
        for f in data data/db data/child data/link data/.fleet-old; do echo $f >$f/rows; done`);
      const others = ["data", "data/db", "data/link"].map((name) => `${root}/${name}`);
      const { snapshot } = await backups.save({ ...backup, others }, "freeze", "", signal);
      const restic = backups.restic(backup.access);
      await restic.command(["restore", snapshot, "--target", `${root}/back`], { signal });
      await sh(`rm -r data/.fleet-old; diff -r data back${root}/data >&2`);
      const parts = partsOf(await restic.json(["cat", "snapshot", snapshot], { signal }));
      const { parents } = parts.find(({ name }) => name === others[1])!;
      assert.deepEqual(parents![1], { uid: 7, gid: 8, mode: 0o700 });
    })
  ));

test("data that is emptied just before the freeze gets no snapshot that counts as full", () =>
  withBackups(async ({ engine, backups, backup, data }) => {
    await Deno.writeTextFile(`${data}/rows`, "precious");
    engine.onPause = () => Deno.remove(`${data}/rows`);
    await assert.rejects(backups.save(backup, "freeze", "", signal), /deleted meanwhile/);
    assert.deepEqual(await backups.snapshots(backup.access, undefined, signal), []);
  }));
