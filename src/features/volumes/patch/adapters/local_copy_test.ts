import assert from "node:assert/strict";
import { disk } from "@/src/adapters/health/machine.ts";
import { factsOf } from "@/src/base/errors.ts";
import { ownCommand } from "@/src/wiring/own_command.ts";
import {
  CHANGE_LIBRARY,
  describeTree,
  FILL_LIBRARY,
  mapLibrary,
  withFolder,
} from "@/tests/support/changing_trees.ts";
import { startInnerHelper } from "@/tests/support/inner_helper.ts";
import { needing } from "@/tests/support/needs.ts";
import { withoutMargin } from "@/tests/support/patch_pair.ts";
import { randomChanger } from "@/tests/support/random_changes.ts";
import { findEqualFiles, PathBatches } from "./agent/equal_files.ts";
import { helperStarter, type StartHelper } from "./agent/helper_process.ts";
import { LocalCopy } from "./agent/local_copy.ts";

const { test } = needing("mount rights", "python3", "mkfs.xfs", "bindfs");
const { signal } = new AbortController();
const LIVE = { isLive: true, signal };
const LAST = { isLive: false, signal };

const treesIn = (root: string, side: "data" | "copy") => [`${root}/${side}/a`, `${root}/${side}/b`];

/** Copies `data/a` and `data/b` to `copy/a` and `copy/b`. */
function copyIn(
  root: string,
  { clones = false, start = startInnerHelper }: { clones?: boolean; start?: StartHelper } = {},
): LocalCopy {
  const copies = treesIn(root, "copy");
  const parts = treesIn(root, "data").map((from, i) => ({ from, to: copies[i]!, clones }));
  return new LocalCopy(start, `${root}/own`, parts);
}

const assertExact = async (root: string) =>
  assert.deepEqual(
    await describeTree(treesIn(root, "copy")),
    await describeTree(treesIn(root, "data")),
  );
const ioBytes = (counter: string) =>
  parseInt(Deno.readTextFileSync("/proc/thread-self/io").split(`${counter}:`)[1]!);

const EMPTY = "mkdir -p data/a data/b copy";
const LINKED = `${EMPTY} data/b/new; head -c 3M /dev/urandom >data/a/film
  ln data/a/film "data/b/new/$(printf 'caf\\351')"; echo 1 >data/a/note; ln data/a/note data/b`;

test("a file of two parts takes its room once, and stays one file when it changes", () =>
  withFolder(async (root, sh) => {
    await sh(`${LINKED}; mount -t tmpfs -o size=7m none copy; head -c 3M /dev/zero >copy/other`);
    await using copy = copyIn(root);
    await copy.pass(LIVE);
    await sh("rm copy/other; echo 2 >data/b/note");
    await copy.pass(LAST);
    await assertExact(root);
    await sh("head -c 8M /dev/urandom >data/a/more");
    await assert.rejects(copy.pass(LAST), (error) => factsOf(error)?.lacksRoom === true);
  }));

test("a file that takes the place of another needs no room for both", () =>
  withFolder(async (root, sh) => {
    await sh(`${LINKED}; mount -t tmpfs -o size=4m none copy`);
    await using copy = copyIn(root);
    await copy.pass(LIVE);
    await sh("rm -r data/a/film data/b/new; head -c 3M /dev/urandom >data/a/dump");
    await copy.pass(LAST);
    await assertExact(root);
  }));

test("a new helper mends whatever an earlier copy has left, and leaves no index", () =>
  withFolder(async (root, sh) => {
    await sh(`${LINKED}; cd data/a; echo 1 >twin; cp -p twin other; echo old >same; mkdir kind
      cd ../..; cp -a data/a copy; cp -a data/b copy; mkdir outside; cd copy/a
      echo new >same; touch -r ../../data/a/same same; ln -f twin other; mkdir -p more/deep
      rmdir kind; ln -s ${root}/outside kind; echo 1 >../../data/a/kind/file`);
    {
      await using copy = copyIn(root);
      await copy.pass(LAST);
    }
    await assertExact(root);
    assert.equal(await sh("find own outside -type f"), "");
  }));

test("holes take no room, and a changed page costs one block", () =>
  withFolder(async (root, sh) => {
    await sh(`${EMPTY}; head -c 8M /dev/urandom >data/a/table; truncate -s 200M data/a/table`);
    await using copy = copyIn(root);
    await copy.pass(LIVE);
    await sh("fallocate -p -o 1M -l 4M data/a/table; echo row 1<>data/a/table");
    const before = ioBytes("wchar");
    await copy.pass(LAST);
    assert(ioBytes("wchar") - before < 100_000);
    await assertExact(root);
    assert(parseInt(await sh("du -sm copy")) <= 5);
  }));

test("the last pass does not read a file whose stamp is a proof", () =>
  withFolder(async (root, sh) => {
    using _ = withoutMargin();
    await sh(LINKED);
    await using copy = copyIn(root);
    await copy.pass(LIVE);
    const before = ioBytes("rchar");
    await copy.pass(LAST);
    assert(ioBytes("rchar") - before < 1_000_000);
  }));

test("a copy leaves out work folders, and can lie in one inside the data", () =>
  withFolder(async (root, sh) => {
    await sh("mkdir -p .fleet-work-1 x/.db.fleet-aside-1; touch x/f x/.db.fleet-aside-1/f");
    const work = `${root}/.fleet-work-1`;
    await using copy = new LocalCopy(startInnerHelper, work, [{ from: root, to: `${work}/copy` }]);
    for (const pass of [LIVE, LIVE, LAST]) await copy.pass(pass);
    assert.equal((await sh("cd .fleet-work-1/copy; find . | xargs")).trim(), ". ./x ./x/f");
  }));

test("a cancelled pass ends its helper, and the next pass completes the copy", () =>
  withFolder(async (root, sh) => {
    await sh(LINKED);
    const cancel = new AbortController();
    const start = () => startInnerHelper(() => Promise.resolve(cancel.abort(new Error("stop"))));
    await using copy = copyIn(root, { start });
    await assert.rejects(copy.pass({ isLive: true, signal: cancel.signal }), /stop/);
    await copy.pass(LAST);
    await assertExact(root);
  }));

const DISKS = {
  "the disk": "",
  tmpfs: "mount -t tmpfs none disk",
  "XFS with clones": "truncate -s 400M image; mkfs.xfs -q image; mount -o loop image disk",
};

for (const [title, mount] of Object.entries(DISKS)) {
  test(`on ${title}, the last pass over many files copies all changes and visits nothing else`, () =>
    withFolder(async (outer, sh) => {
      const root = `${outer}/disk`;
      const clones = title.endsWith("clones");
      await sh(`mkdir disk\n${mount}\ncd disk; mkdir data copy; cd data; ${FILL_LIBRARY}
        head -c 30M /dev/urandom >b/db/large; sync -f .`);
      const { free } = disk(root);
      await using mapper = mapLibrary(`${root}/data`);
      await using copy = copyIn(root, { clones, start: helperStarter(ownCommand()) });
      await mapper.write("1st");
      await copy.pass(LIVE);
      await sh("cd disk/data/a/still; rm 2 3; mkdir 3");
      await copy.pass(LIVE);
      await mapper.write("end");
      await sh(`cd disk/data; ${CHANGE_LIBRARY}; echo 1<>b/db/large; chown 9 ../copy/a/still/1`);
      await copy.pass(LAST);
      assert.equal(Deno.statSync(`${root}/copy/a/still/1`).uid, 9);
      // A repeated last pass must also find a change in a folder that the first has found.
      await sh("chown 0 disk/copy/a/still/1; echo later >disk/data/a/new/album/1");
      await copy.pass(LAST);
      await assertExact(root);
      if (clones) assert.ok(free - disk(root).free < 20e6);
    }));
}

/** With a cache, FUSE shows different facts under the names of one file. */
const FUSE = "mkdir real; bindfs -o attr_timeout=0,entry_timeout=0 real disk";
const SEEDS = Deno.env.has("FLEET_FUZZ_SEED") ? 10 : 1;
for (const [title, mount] of Object.entries({ ...DISKS, FUSE })) {
  for (let seed = 1; seed <= SEEDS; seed++) {
    test(`on ${title}, a last pass is exact after random changes (seed ${seed})`, () =>
      withFolder(async (outer, sh) => {
        using _ = withoutMargin();
        const root = `${outer}/disk`;
        await sh(`mkdir disk\n${mount}\ncd disk; ${EMPTY}`);
        await using changer = randomChanger(seed, treesIn(root, "data"));
        await using copy = copyIn(root, { clones: title.endsWith("clones") });
        // On FUSE, a mapped write sets the mtime only when some program opens the file.
        const describe = async (side: "data" | "copy") =>
          (await describeTree(treesIn(root, side)))
            .map((line) => mount === FUSE ? line.replace(/ \d{19} /, " ") : line);
        for (let round = 0; round < 6; round++) {
          await changer.change(round === 0 ? 60 : 10);
          await Promise.all([copy.pass(LIVE), changer.change(15)]);
          await changer.change(10);
          const restartsAgent = round % 3 === 2;
          if (restartsAgent) await copy[Symbol.asyncDispose]();
          await copy.pass(LAST);
          assert.deepEqual(await describe("copy"), await describe("data"), `round ${round}`);
        }
      }));
  }
}

test("a live pass finds a write through a new hard link, which no watch reports", () =>
  withFolder(async (root, sh) => {
    await sh(`mkdir data; mount -t tmpfs none data; ${EMPTY}; echo old >data/a/file`);
    using _ = withoutMargin(5_000);
    await using copy = copyIn(root);
    await copy.pass(LIVE);
    await sh("echo newer >data/b/newest");
    await copy.pass(LIVE);
    await sh("cd data; ln a/file link; echo new >link; rm link");
    for (const pass of [LIVE, LAST]) await copy.pass(pass);
    await assertExact(root);
  }));

test("the last pass has no folder watched that the live passes have seen", () =>
  withFolder(async (root, sh) => {
    await sh(`mkdir data; mount -t tmpfs none data; ${LINKED}`);
    using _ = withoutMargin(5_000);
    let said = "";
    const start = () =>
      startInnerHelper((frame) => Promise.resolve(void (said += new TextDecoder().decode(frame))));
    await using copy = copyIn(root, { start });
    for (const pass of [LIVE, LIVE]) await copy.pass(pass);
    assert.match(said, /"want":"watch"/);
    said = "";
    await copy.pass(LAST);
    assert.doesNotMatch(said, /"want":"watch"/);
  }));

test("a file that the disk refuses to clone is copied", () =>
  withFolder(async (root, sh) => {
    await sh(`${LINKED}; mount -t tmpfs none copy; truncate -s 9M data/a/note`);
    await using copy = copyIn(root, { clones: true });
    await copy.pass(LIVE);
    await sh("echo more >>data/a/film");
    await copy.pass(LAST);
    await assertExact(root);
  }));

test("on FUSE, a file that has grown under another name is copied whole", () =>
  withFolder(async (root, sh) => {
    await sh(`mkdir real data; bindfs -o attr_timeout=600,entry_timeout=600 real data; ${LINKED}`);
    await using copy = copyIn(root);
    await copy.pass(LIVE);
    await sh("stat data/a/note; echo 2 >>data/b/note");
    await copy.pass(LAST);
    assert.equal(await sh("cat copy/a/note copy/b/note"), "1\n2\n1\n2\n");
  }));

test("on FUSE, a write to a mapping of another name is copied", () =>
  withFolder(async (root, sh) => {
    await sh(`mkdir real data; bindfs real data; ${EMPTY} data/b/db; cd data
      for f in mapped unmapped idle; do printf old >b/db/$f; done; ln b/db/mapped a`);
    await using mapper = mapLibrary(`${root}/data`);
    await using copy = copyIn(root);
    await mapper.write("new");
    await copy.pass(LAST);
    assert.equal(await sh("cat copy/b/db/mapped"), "new");
  }));

test("a mount that appears in many files is copied, although no watch reports it", () =>
  withFolder(async (root, sh) => {
    await sh(`mkdir data copy; mount -t tmpfs none copy; cd data; ${FILL_LIBRARY}`);
    await using copy = copyIn(root);
    await copy.pass(LIVE);
    await sh(`cd data; ${CHANGE_LIBRARY}; mount -t tmpfs none b/db; echo new >b/db/f`);
    await copy.pass(LAST);
    await assertExact(root);
  }));

test("two files are equal only with the same bytes and facts, and never through a link", () =>
  withFolder(async (root, sh) => {
    await sh(`mkdir -p one/sub; cd one; head -c 1M /dev/urandom >bytes
      for f in same mode attribute sub/file "$(printf 'caf\\351')"; do echo 1 >"$f"; done
      cp -a ../one ../two; cd ../two; chmod 600 mode; rm -r sub; ln -s ../one/sub sub
      dd if=/dev/zero of=bytes bs=1k seek=1000 count=1 conv=notrunc status=none
      touch -r ../one/bytes bytes; python3 -c 'import os; os.setxattr("attribute", "user.a", b"1")'`);
    const paths = ["/same", "/caf\xe9", "/bytes", "/mode", "/attribute", "/sub/file", "/missing"];
    const trees = [`${root}/one`, `${root}/two`] as const;
    const equal: string[] = [];
    const onEqual = (path: string) => equal.push(path);
    // The missing files fill more than one batch.
    const missing = Array.from({ length: 999 }, (_, n) => `/missing${n}`);
    const batches = new PathBatches([paths[0]!, ...missing, ...paths.slice(1)]);
    await findEqualFiles(startInnerHelper, { trees, paths: batches, onEqual }, signal);
    assert.deepEqual(equal, ["/same", "/caf\xe9"]);
  }));
