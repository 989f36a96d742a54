import assert from "node:assert/strict";
import { needing } from "../../../../tests/support/needs.ts";
import { describeTree, withFolder } from "../../../../tests/support/changing_trees.ts";
import { linkParts, Mirrors } from "./mirror.ts";
import { DISK_FULL } from "./space.ts";

const { test } = needing("mount rights", "rsync", "python3");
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
