import assert from "node:assert/strict";
import { ownCommand } from "@/src/wiring/own_command.ts";
import { exists, namesIn } from "../../disks/adapters/folders.ts";
import { contentOf } from "../../disks/adapters/own_folder.ts";
import { landingOf } from "../../copies/adapters/kept_copies.ts";
import { MANY_FILES } from "../../freeze/adapters/many_files.ts";
import { helperStarter } from "./agent/helper_process.ts";
import { Folder } from "./files/folder.ts";
import {
  CHANGE_LIBRARY,
  describeTree,
  FILL_LIBRARY,
  mapLibrary,
  withFolder,
} from "@/tests/support/changing_trees.ts";
import { addThinDisk } from "@/tests/support/loop_disks.ts";
import { needing } from "@/tests/support/needs.ts";
import { type PairOptions, PatchPair, withoutMargin } from "@/tests/support/patch_pair.ts";
import { randomChanger } from "@/tests/support/random_changes.ts";

const withMounts = needing("mount rights", "python3", "rsync");
const MIB = 1024 * 1024;

interface World {
  readonly root: string;
  readonly sh: (script: string) => Promise<string>;
  readonly pair: PatchPair;
  /** The folders `data/a` and `data/b`. */
  readonly names: string[];
  /** Fails unless the current copy equals the data. */
  readonly checkCopy: (names?: string[]) => Promise<void>;
}

/** @param prepare a script that can mount disks on the folders `data`, `source` and `target` */
function withPair(
  run: (world: World) => Promise<void>,
  { prepare = "", ...options }: Partial<PairOptions> & { prepare?: string } = {},
): Promise<void> {
  return withFolder(async (root, sh) => {
    using _ = withoutMargin();
    await sh(`mkdir data source target\n${prepare}\nmkdir data/a data/b`);
    const nodes = { source: `${root}/source`, target: `${root}/target` };
    await using pair = new PatchPair({ ...nodes, ...options });
    const names = [`${root}/data/a`, `${root}/data/b`];
    const checkCopy = async (parts = names) =>
      assert.deepEqual(await describeTree(pair.trees(parts)), await describeTree(parts));
    await run({ root, sh, pair, names, checkCopy });
  });
}

const disk = (folder: string, mkfs: string, size: string) =>
  `truncate -s ${size} ${folder}.img; ${mkfs} -q ${folder}.img; mount -o loop ${folder}.img ${folder}`;
const fill = (path: string, mib: number) => `head -c ${mib}M /dev/urandom >${path}`;
const poke = (path: string, block: number) =>
  `dd if=/dev/urandom of=${path} bs=8k count=1 seek=${block} conv=notrunc status=none`;
const ioBytes = (counter: string) =>
  parseInt(Deno.readTextFileSync("/proc/thread-self/io").split(`${counter}:`)[1]!);
const readBytes = () => Number(/rchar: (\d+)/.exec(Deno.readTextFileSync("/proc/self/io"))![1]);
const writtenBytes = () => ioBytes("wchar");

const SEEDS = Deno.env.has("FLEET_FUZZ_SEED") ? 10 : 1;
for (
  const [title, prepare] of [
    ["a disk that is walked", ""],
    ["a disk that is watched", "mount -t tmpfs none data"],
    ["a disk that clones", disk("data", "mkfs.xfs", "400M")],
  ] as const
) {
  for (let seed = 1; seed <= SEEDS; seed++) {
    withMounts.test(`each copy from ${title} is its frozen moment (seed ${seed})`, () =>
      withPair(async ({ pair, names }) => {
        await using changer = randomChanger(seed, names);
        const moments: string[][] = [];
        for (let copy = 0; copy < 10; copy++) {
          await changer.change(copy === 0 ? 60 : 15);
          let moment: string[] = [];
          let liveChanges = 6;
          await pair.copy(names, {
            whileLive: () => changer.change(liveChanges-- > 0 ? 2 : 0),
            beforeFreeze: async () => moment = await describeTree(names),
            afterThaw: () => changer.change(4),
          });
          assert.deepEqual(await describeTree(pair.trees(names)), moment, `copy ${copy}`);
          if (names.every((name) => exists(`${pair.directoryOf(name)}/previous`))) {
            assert.deepEqual(await describeTree(pair.trees(names, "previous")), moments.at(-1));
          }
          moments.push(moment);
        }
        assert.equal(pair.bytesInFreeze, 0);
      }, { prepare }));
  }
}

withMounts.test("real helper processes copy many files, and then only what a watch has seen", () =>
  withPair(async ({ root, sh, pair, names, checkCopy }) => {
    await sh(`cd data; ${FILL_LIBRARY}; cd a/still; seq 5000 | xargs touch`);
    await using mapped = mapLibrary(`${root}/data`);
    await mapped.write("1st");
    const first = await pair.copy(names);
    await checkCopy();
    assert(first.parts[0]!.facts.files > 5_000);
    const { bytes } = await pair.copy(names, {
      beforeFreeze: () => Promise.all([sh(`cd data; ${CHANGE_LIBRARY}`), mapped.write("end")]),
    });
    await checkCopy();
    assert(bytes < first.bytes / 4, `${bytes} of ${first.bytes} bytes`);
  }, { start: helperStarter(ownCommand()) }));

withMounts.test("a move's first pass starts the watch, so its last pass visits only the changes", () =>
  withPair(async ({ sh, pair, names }) => {
    await sh(`cd data; ${FILL_LIBRARY}`);
    await pair.patch(names, "use");
    await sh(`cd data; ${CHANGE_LIBRARY}`);
    const { status } = Folder.prototype;
    let visits = 0;
    Folder.prototype.status = function (name) {
      visits++;
      return status.call(this, name);
    };
    await pair.patch(names, "unused").finally(() => Folder.prototype.status = status);
    assert.ok(visits < MANY_FILES, `${visits} entries were visited`);
    const arrived = names.map((name) =>
      contentOf(`${landingOf(pair.directoryOf(name, "incoming"))}/next`, name)
    );
    assert.deepEqual(await describeTree(arrived), await describeTree(names));
  }));

withMounts.test("a changed page of a large file costs a block, and the file twice its room", () =>
  withPair(async ({ sh, pair, names, checkCopy }) => {
    await sh(fill("data/a/db", 24));
    await pair.copy(names, { beforeFreeze: () => sh(poke("data/a/db", 7)) });
    for (const block of [100, 2_000, 2_900]) {
      await sh(poke("data/a/db", block));
      const before = writtenBytes();
      const { bytes } = await pair.copy(names);
      assert(bytes < 50_000, `${bytes} bytes were sent`);
      assert(writtenBytes() - before < MIB, `${writtenBytes() - before} bytes were written`);
      await checkCopy();
    }
    assert(parseInt(await sh("du -sm target")) <= 50);
  }));

withMounts.test("a file that has rested for a day takes its room only once again", () =>
  withPair(async ({ sh, pair, names, checkCopy }) => {
    const usedAfterCopies = async (count: number) => {
      for (let i = 0; i < count; i++) await pair.copy(names);
      await checkCopy();
      return parseInt(await sh("du -sm target"));
    };
    await sh(fill("data/a/download", 8));
    await pair.copy(names);
    await sh("head -c 1M /dev/urandom >>data/a/download");
    assert(await usedAfterCopies(3) >= 18);
    await sh("touch -d '25 hours ago' data/a/download");
    assert(await usedAfterCopies(3) <= 10);
  }));

withMounts.test("a renamed folder is not sent again, and holes take no room", () =>
  withPair(async ({ sh, pair, names, checkCopy }) => {
    await sh(`mkdir data/a/old; ${fill("data/a/old/film", 4)}; truncate -s 200M data/b/sparse`);
    await pair.copy(names);
    await sh(`mv data/a/old data/a/new; ${poke("data/b/sparse", 9_000)}`);
    assert((await pair.copy(names)).bytes < 50_000);
    await checkCopy();
    assert(parseInt(await sh("du -sm target")) <= 6);
  }));

withMounts.test("a single file is copied, also after an editor has replaced it", () =>
  withPair(async ({ root, sh, pair, checkCopy }) => {
    const names = [`${root}/data/Caddyfile`];
    for (const text of ["one", "two", "three"]) {
      await sh(`echo ${text} >data/new; mv data/new data/Caddyfile`);
      await pair.copy(names, { beforeFreeze: () => sh("echo more >>data/Caddyfile") });
      await checkCopy(names);
    }
  }, { prepare: "mount -t tmpfs none data" }));

withMounts.test("a part can turn from a folder into a file, and back", () =>
  withPair(async ({ root, sh, pair }) => {
    const names = [`${root}/data/conf`];
    const directory = pair.directoryOf(names[0]!, "incoming");
    const folder = "mkdir conf; echo 1 >conf/a; echo 2 >conf/b";
    for (const [make, files] of [[folder, 2], ["echo 3 >conf", 1], [folder, 2]] as const) {
      await sh(`cd data; rm -rf conf; ${make}`);
      assert.equal((await pair.patch(names, "use")).parts[0]!.facts.files, files);
      const arrived = contentOf(`${landingOf(directory)}/next`, names[0]!);
      assert.deepEqual(await describeTree([arrived]), await describeTree(names));
    }
  }));

withMounts.test("a watched single file is sent again if its copy and the index are lost", () =>
  withPair(async ({ root, sh, pair, checkCopy }) => {
    const names = [`${root}/data/Caddyfile`];
    await sh("echo one >data/Caddyfile");
    await pair.copy(names);
    await sh("rm -r source/fleet-volumes/outgoing target/fleet-volumes/copies");
    await pair.copy(names);
    await checkCopy(names);
  }, { prepare: "mount -t tmpfs none data" }));

withMounts.test("a file can take the place of its folder", () =>
  withPair(async ({ sh, pair, names, checkCopy }) => {
    await sh("cd data/a; mkdir tool; echo 1 >tool/tool");
    await pair.copy(names);
    await sh("cd data/a; mv tool/tool new; rmdir tool; mv new tool");
    await pair.copy(names);
    await checkCopy();
  }));

needing("mount rights", "python3", "bindfs").test(
  "files keep their times on a FUSE disk",
  () =>
    withPair(async ({ sh, pair, names, checkCopy }) => {
      await sh("echo 1 >data/a/file");
      await pair.copy(names);
      await checkCopy();
    }, { prepare: "mkdir disk; bindfs disk target" }),
);

withMounts.test("an attribute that the target cannot store is not called a full disk", () =>
  withPair(async ({ sh, pair, names }) => {
    await sh(`cd data/a; touch file
      python3 -c 'import os; os.setxattr("file", "trusted.stream", bytes(20000))'`);
    await assert.rejects(pair.copy(names), /does not take its attribute trusted.stream/);
  }, { prepare: `mount -t tmpfs none data; ${disk("target", "mkfs.ext4", "40M")}` }));

for (const which of ["first", "later"]) {
  withMounts.test(`a write that the disk has lost fails a ${which} copy, and is sent again`, () =>
    withPair(async ({ root, sh, pair, names, checkCopy }) => {
      await using thin = await addThinDisk(`${root}/target`);
      if (which === "later") await pair.copy(names);
      await sh(fill("data/a/table", 8));
      await thin.exhaust();
      // Another program's flush is the first to hear of the error.
      const beforeFreeze = () => sh("sync -f target || true");
      await assert.rejects(pair.copy(names, { beforeFreeze }), /is not on the disk/);
      await thin.enlarge();
      await pair.copy(names);
      await thin.mountAgain();
      await checkCopy();
    }));
}

withMounts.test("a copy that rsync has made goes on without being sent again", () =>
  withPair(async ({ sh, pair, names, checkCopy }) => {
    await sh(`${fill("data/a/db", 4)}; ln data/a/db data/b/link; echo old >data/a/small`);
    for (const name of names) {
      await sh(`mkdir -p ${pair.directoryOf(name)}`);
      await sh(`rsync -aHAX ${name}/ ${pair.directoryOf(name)}/current`);
    }
    for (const block of [3, 300]) {
      await sh(poke("data/a/db", block));
      assert((await pair.copy(names)).bytes < 50_000);
      await checkCopy();
    }
  }));

for (
  const [title, damage] of [
    [
      "a changed file with its old size and time",
      `cp -p db t; ${poke("db", 9)}; touch -r t db; rm t`,
    ],
    ["a deleted file", "rm folder/small"],
    ["an added file", "touch folder/foreign"],
    ["another mode", "chmod 777 folder"],
    ["an emptied tree", "rm -r ./*"],
    ["a deleted tree", 'rm -r "$PWD"'],
  ]
) {
  withMounts.test(`${title} in a copy is mended by the next two`, () =>
    withPair(async ({ sh, pair, names, checkCopy }) => {
      await sh(`mkdir data/a/folder; ${fill("data/a/db", 1)}; echo 1 >data/a/folder/small`);
      for (let i = 0; i < 2; i++) await pair.copy(names);
      await sh(`cd ${pair.trees(names)[0]}; ${damage}`);
      for (let i = 0; i < 2; i++) await pair.copy(names);
      await checkCopy();
      assert.deepEqual(
        await describeTree(pair.trees(names, "previous")),
        await describeTree(names),
      );
    }));
}

withMounts.test("the copies of idle data read none of its files, so that its disk can sleep", () =>
  withPair(async ({ sh, pair, names }) => {
    await sh(fill("data/a/film", 4));
    for (let i = 0; i < 2; i++) await pair.copy(names);
    const before = ioBytes("rchar");
    await pair.copy(names);
    // The audit reads the target's file in this process too.
    assert(ioBytes("rchar") - before < 6 * MIB);
  }));

withMounts.test("a lost or damaged index costs no data on the network", () =>
  withPair(async ({ sh, pair, names, checkCopy }) => {
    await sh(fill("data/a/db", 2));
    await pair.copy(names);
    await sh("for f in source/fleet-volumes/outgoing/*; do seq 9999 >$f; done");
    await assert.rejects(pair.copy(names), /the index .* has failed/);
    assert((await pair.copy(names)).bytes < 5_000);
    await checkCopy();
  }));

withMounts.test("a patch that has failed goes on where it was", () =>
  withPair(async ({ sh, pair, names, checkCopy }) => {
    for (const file of ["first", "later"]) {
      await sh(fill(`data/a/${file}`, 4));
      const beforeFreeze = () => Promise.reject(new Error("the engine is away"));
      await assert.rejects(pair.copy(names, { beforeFreeze }), /the engine is away/);
      assert((await pair.copy(names)).bytes < 5_000);
      await checkCopy();
    }
  }));

withMounts.test("a freeze that finds too much ends early, and another one follows", () =>
  withPair(async ({ sh, pair, names, checkCopy }) => {
    let freezes = 0;
    const beforeFreeze = () => sh(++freezes === 1 ? fill("data/a/dump", 3) : "date >data/a/small");
    await pair.copy(names, { beforeFreeze });
    assert.deepEqual([freezes, pair.bytesInFreeze], [2, 0]);
    await checkCopy();
    const good = await describeTree(pair.trees(names));
    const copy = pair.copy(names, { beforeFreeze: () => sh(fill("data/a/dump", 3)) });
    await assert.rejects(copy, /changes faster than it reaches the other machine/);
    assert.deepEqual(await describeTree(pair.trees(names)), good);
  }, { spoolBytes: MIB }));

withMounts.test("a first copy is refused unless its busy file fits twice, and leaves nothing", () =>
  withPair(async ({ root, sh, pair, names }) => {
    await sh(fill("data/a/db", 24));
    const left = () => namesIn(pair.directoryOf(names[0]!)).filter((name) => name !== "lag");
    const isRefused = /data\/a needs .* MB, and its disk has .* free on this node: make room/;
    await assert.rejects(
      pair.copy(names, { beforeFreeze: () => sh(poke("data/a/db", 1)) }),
      isRefused,
    );
    assert.deepEqual(left(), []);
    {
      using _ = Deno.openSync(`${root}/data/a/db`, { write: true });
      await assert.rejects(pair.copy(names), isRefused);
    }
    await pair.copy(names);
    await sh(poke("data/a/db", 2));
    await assert.rejects(pair.copy(names), isRefused);
    assert.deepEqual(left().sort(), ["current", "kept", "note.json"]);
  }, { prepare: "mount -t tmpfs -o size=40M none target" }));

withMounts.test("data leaves a source whose disk is full", () =>
  withPair(async ({ sh, pair, names, checkCopy }) => {
    await sh("echo 1 >data/a/file; cat /dev/zero >source/full 2>/dev/null || true");
    await pair.copy(names);
    await checkCopy();
  }, { prepare: "mount -t tmpfs -o size=1M none source; mkdir source/fleet-volumes" }));

for (
  const [title, damage] of [
    ["has no inode left", "rm -r source/*/outgoing; seq -f source/%g 50 | xargs touch || true"],
    ["has become read-only", "mount -o remount,ro source"],
  ] as const
) {
  withMounts.test(`data leaves a source whose disk ${title}`, () =>
    withPair(async ({ sh, pair, names, checkCopy }) => {
      await pair.copy(names);
      await sh(`echo 1 >data/a/file; ${damage}`);
      await pair.copy(names);
      await checkCopy();
    }, { prepare: "mount -t tmpfs -o nr_inodes=20 none source" }));
}

withMounts.test("a copy does not take the target's last inodes", () =>
  withPair(async ({ sh, pair, names }) => {
    await sh("cd data/a; seq 3300 | xargs touch");
    await assert.rejects(pair.copy(names), /data\/a has more files than .* inodes/);
  }, { prepare: "mount -t tmpfs -o nr_inodes=3150 none target" }));

withMounts.test("only a move's first pass reads a distrusted copy", () =>
  withPair(async ({ sh, pair, names }) => {
    await sh(fill("data/a/film", 8));
    await pair.copy(names);
    pair.target.received.fetcher.distrustCopy(pair.directoryOf(names[0]!));
    for (const [quiet, readsAll] of [["use", true], ["unused", false]] as const) {
      const before = readBytes();
      await pair.patch(names, quiet);
      assert.equal(readBytes() - before > 8 * MIB, readsAll, quiet);
    }
  }));

withMounts.test("a move builds on the standby copy, mends it, and leaves it as it was", () =>
  withPair(async ({ sh, pair, names }) => {
    await sh(`${fill("data/a/db", 4)}; ${fill("data/b/film", 4)}; ln data/b/film data/a/film`);
    await pair.copy(names);
    await sh(`cd ${pair.trees(names)[0]}; cp -p db t; ${poke("db", 9)}; touch -r t db; rm t`);
    const copy = await describeTree(pair.trees(names));
    for (const [block, quiet] of [[50, "use"], [99, "unused"]] as const) {
      await sh(poke("data/a/db", block));
      assert((await pair.patch(names, quiet)).bytes < 100_000);
    }
    const arrived = names.map((name) => `${landingOf(pair.directoryOf(name, "incoming"))}/next`);
    assert.deepEqual(await describeTree(arrived), await describeTree(names));
    assert.deepEqual(await describeTree(pair.trees(names)), copy);
  }));
