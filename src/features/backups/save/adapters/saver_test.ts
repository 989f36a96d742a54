import assert from "node:assert/strict";
import { withBackups } from "@/tests/support/backup_node.ts";
import { withFolder } from "@/tests/support/changing_trees.ts";
import { needing } from "@/tests/support/needs.ts";
import { namesIn } from "@/src/features/volumes/disks/adapters/folders.ts";
import { partsOf } from "../../repository/adapters/read_tags.ts";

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

test("after a slow pass, the upload to a remote repository is no part of the pause", () =>
  withBackups(async ({ engine, backups, backup: near, data }) => {
    const backup = { ...near, access: { ...near.access, url: `local:${near.access.url}` } };
    await Deno.writeTextFile(`${data}/rows`, "first");
    const now = performance.now.bind(performance);
    performance.now = () => 1_000 * now();
    const parent = await backups.readAhead(backup, signal).finally(() => performance.now = now);
    const [request, counts] = [engine.request.bind(engine), new Set<number>()];
    engine.onPause = () => Deno.writeTextFile(`${data}/rows`, "last");
    engine.request = (method, path, call) => {
      if (path.endsWith("pause")) counts.add(namesIn(`${near.access.url}/snapshots`).length);
      return request(method, path, call);
    };
    const { snapshot } = await backups.save(backup, "freeze", parent, signal);
    await backups.commandsAfter(backup, true, signal);
    const lines: string[] = [];
    await backups.restic(backup.access)
      .command(["dump", snapshot, "/_data/rows"], { signal, onLine: (line) => lines.push(line) });
    assert.deepEqual([lines, counts.size], [["last"], 1]);
  }));

test("the work of restic, which starts before the freeze, keeps the freeze going", () =>
  withBackups(async ({ engine, backups, backup, data }) => {
    await Deno.writeTextFile(`${data}/rows`, "rows");
    engine.onPause = () => Deno.truncate(`${data}/rows`, 2 ** 28);
    const real = { setTimeout, setInterval };
    let deadlines = 0;
    Object.assign(globalThis, {
      setInterval: (act: () => void, ms: number) => real.setInterval(act, ms / 1_000),
      setTimeout(act: () => void, ms: number) {
        if (ms === 60_000) deadlines++;
        return real.setTimeout(act, ms);
      },
    });
    await backups.save(backup, "freeze", "", signal).finally(() => Object.assign(globalThis, real));
    assert.ok(deadlines > 1, "the deadline has never moved");
  }));
