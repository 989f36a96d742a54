import assert from "node:assert/strict";
import { needing } from "@/tests/support/needs.ts";
import {
  CHANGE_LIBRARY,
  describeTree,
  FILL_LIBRARY,
  mapLibrary,
  withFolder,
} from "@/tests/support/changing_trees.ts";
import { disk } from "@/src/adapters/health/machine.ts";
import { linkParts, Mirrors } from "./mirror.ts";
import { DISK_FULL } from "../../disks/adapters/folders.ts";

const { test } = needing("mount rights", "rsync", "python3", "mkfs.xfs");
const { signal } = new AbortController();

const partsIn = (root: string) =>
  ["a", "b"].map((name) => ({ from: `${root}/data/${name}`, to: `${root}/copy/${name}` }));
const assertExact = async (root: string) =>
  assert.deepEqual(
    await describeTree(partsIn(root).map(({ to }) => to)),
    await describeTree(partsIn(root).map(({ from }) => from)),
  );
const LINKED = `mkdir -p data/a data/b/new copy; head -c 3M /dev/urandom >data/a/film
  ln data/a/film "data/b/new/$(printf 'caf\\351')"; echo 1 >data/a/note; ln data/a/note data/b`;

test("a file of two parts takes its room once, and stays one file when it changes", () =>
  withFolder(async (root, sh) => {
    await sh(`${LINKED}; mount -t tmpfs -o size=7m none copy; head -c 3M /dev/zero >copy/other`);
    const mirrors = new Mirrors();
    await mirrors.pass(partsIn(root), { isLive: true, signal });
    await sh("rm copy/other; echo 2 >data/b/note");
    await mirrors.pass(partsIn(root), { isLive: false, signal });
    await assertExact(root);
    await sh("head -c 8M /dev/urandom >data/a/more");
    await assert.rejects(mirrors.pass(partsIn(root), { isLive: false, signal }), RegExp(DISK_FULL));
  }));

test("parts that were copied one by one get their hard links back", () =>
  withFolder(async (root, sh) => {
    await sh(`${LINKED}; cp -a data/a copy; cp -a data/b copy`);
    await linkParts(partsIn(root), signal);
    await assertExact(root);
  }));

test("a copy leaves out work folders, and can lie in one inside the data", () =>
  withFolder(async (root, sh) => {
    await sh("mkdir -p .fleet-work-1 x/.db.fleet-aside-1; touch x/f x/.db.fleet-aside-1/f");
    const [mirrors, parts] = [new Mirrors(), [{ from: root, to: `${root}/.fleet-work-1/copy` }]];
    for (const isLive of [true, true, false]) await mirrors.pass(parts, { isLive, signal });
    assert.equal((await sh("cd .fleet-work-1/copy; find . | xargs")).trim(), ". ./x ./x/f");
  }));

const DISKS = {
  "the disk": "",
  tmpfs: "mount -t tmpfs none disk",
  "XFS with clones": "truncate -s 400M image; mkfs.xfs -q image; mount -o loop image disk",
};

for (const [title, mount] of Object.entries(DISKS)) {
  test(`on ${title}, the last pass over many files copies all changes and visits nothing else`, () =>
    withFolder(async (outer, sh) => {
      const [root, clones] = [`${outer}/disk`, title.endsWith("clones")];
      await sh(`mkdir disk\n${mount}\ncd disk; mkdir data copy; cd data; ${FILL_LIBRARY}
        head -c 30M /dev/urandom >b/db/large; sync -f .`);
      const { free } = disk(root);
      await using mapper = mapLibrary(`${root}/data`);
      const [mirrors, parts] = [new Mirrors(), partsIn(root).map((part) => ({ ...part, clones }))];
      await mapper.write("1st");
      await mirrors.pass(parts, { isLive: true, signal });
      await sh("cd disk/data/a/still; rm 2 3; mkdir 3");
      if (!clones) await mirrors.pass(parts, { isLive: true, signal });
      await mapper.write("end");
      await sh(`cd disk/data; ${CHANGE_LIBRARY}; echo 1<>b/db/large; chown 9 ../copy/a/still/1`);
      await mirrors.pass(parts, { isLive: false, signal });
      assert.equal(Deno.statSync(`${root}/copy/a/still/1`).uid, 9);
      await sh("chown 0 disk/copy/a/still/1");
      await assertExact(root);
      if (clones) assert.ok(free - disk(root).free < 20e6);
    }));
}

test("a mount that appears in many files is copied, although no watch reports it", () =>
  withFolder(async (root, sh) => {
    await sh(`mkdir data copy; mount -t tmpfs none copy; cd data; ${FILL_LIBRARY}`);
    const mirrors = new Mirrors();
    await mirrors.pass(partsIn(root), { isLive: true, signal });
    await sh(`cd data; ${CHANGE_LIBRARY}; mount -t tmpfs none b/db; echo new >b/db/f`);
    await mirrors.pass(partsIn(root), { isLive: false, signal });
    await assertExact(root);
  }));
