import assert from "node:assert/strict";
import { needing } from "@/tests/support/needs.ts";
import { replacingNode } from "@/tests/support/replacing_node.ts";
import { addOddities, damageOddities } from "@/tests/support/tree_print.ts";
import { tagsOf } from "@/src/features/backups/repository/adapters/write_tags.ts";
import { keptNote, roomPlan, unrestoredNames } from "./replace/model/old_data_words.ts";
import type { PartResult } from "./replace/model/replacement.ts";
import { keyOf } from "./disks/adapters/own_folder.ts";
import { OpenFolder } from "./disks/adapters/open_folder.ts";
import { Restic } from "@/src/features/backups/repository/adapters/restic.ts";

const { test } = needing(
  "mount rights",
  "rsync",
  "restic",
  "python3",
  "mkfs.btrfs",
);
const { signal } = new AbortController();
const SOURCES = ["repository", "checkpoint"] as const;
const keptOf = (results: PartResult[]) => results.map(({ kept }) => kept);
const random = (mib: number, path: string) => `head -c ${mib}M /dev/urandom >${path}`;
const WORK = "find . ../engine -name '.fleet-work-*'";

const LAYOUTS = `mkdir -p plain/db mounted outer/child linking fast films btrfs
  mount -t tmpfs none mounted; mount -t tmpfs none outer/child; ln -s ../fast linking/db; echo rows >file
  truncate -s 128M ../image; mkfs.btrfs -q ../image; mount -o loop ../image btrfs
  btrfs -q subvolume create btrfs/sub; mkdir -p btrfs/app/db; chattr +C btrfs/sub btrfs/app/db
  echo film >plain/film; ln plain/film films/film`;
const NAMES = [
  "plain",
  "plain/db",
  "mounted",
  "outer",
  "linking",
  "linking/db",
  "films",
  "file",
  "btrfs/sub",
  "btrfs/app",
];
const FILLED = [
  "plain/db",
  "mounted",
  "outer",
  "outer/child",
  "fast",
  "btrfs/sub",
  "btrfs/app/db",
];

for (const source of SOURCES) {
  test(`a ${source} comes back exactly into the same folders, and so does the data that it sets aside`, async () => {
    await using node = await replacingNode(
      [LAYOUTS, ...FILLED.map(addOddities)].join("\n"),
    );
    const print = () => node.print(...NAMES, "fast");
    const identity = () =>
      node.sh(`stat -c '%n %d %i' ${FILLED.join(" ")} plain/db/odd/deep/er
      lsattr -d btrfs/sub btrfs/sub/odd/same-size btrfs/app/db/odd/same-size`);
    const [saved, folders, request] = [
      await print(),
      await identity(),
      await node[source](...NAMES),
    ];
    await node.sh(
      [
        ...FILLED.map(damageOddities),
        "echo bad >file; mv films/film films/moved",
      ].join("\n"),
    );
    const damaged = await print();
    await node.step("stage", request);
    assert.equal(await print(), damaged);
    const results = await node.step("replace", request);
    assert.deepEqual([await print(), await identity()], [saved, folders]);
    assert.equal(
      await node.sh(`find ${FILLED.join(" ")} -name '.fleet-*'`),
      "",
    );
    node.restart();
    assert.deepEqual(await node.step("replace", request), results);
    await node.step("replace", node.from("aside", NAMES, request.at));
    assert.equal(await print(), damaged);
  });

  test(`a ${source} brings back a lost link, and the data behind it`, async () => {
    await using node = await replacingNode(
      "mkdir data fast; echo rows >fast/f; ln -s ../fast data/db",
    );
    const [saved, request] = [
      await node.print("data", "fast"),
      await node[source]("data", "data/db"),
    ];
    await node.sh("rm -r data/db fast; mkdir data/db; echo empty >data/db/f");
    await node.step("replace", request);
    assert.equal(await node.print("data", "fast"), saved);
  });

  test(`a ${source} leaves and names a disk that it lacks, and what is read-only`, async () => {
    await using node = await replacingNode(
      `mkdir -p data/films/new data/db; mount -t tmpfs none data/db
      for f in a locked z db/f; do echo saved >data/$f; done`,
    );
    const request = await node[source]("data");
    await node.sh(`mount -t tmpfs none data/films; cd data
      for f in a locked z db/f films/f; do echo newer >$f; done
      mount -o remount,ro db; chattr +i locked`);
    const { Warnings } = roomPlan(await node.step("plan", request));
    const results = await node.step("replace", request);
    const { Note } = keptNote(results);
    assert.equal(unrestoredNames(results).length, 3);
    assert.equal(
      await node.sh("cd data; echo $(cat a z locked db/f films/f)"),
      "saved saved newer newer newer\n",
    );
    for (const text of [Warnings.join(), Note!]) {
      assert.match(
        text,
        /locked, which is read-only.*films, of which no file.*db, which is read/,
      );
    }
  });

  test(`on a disk that is 60 % full, a ${source} needs room only for what differs`, async () => {
    await using node = await replacingNode(
      `mount -o remount,size=64m ../engine; mkdir library db
      ${addOddities("library")}; ${
        random(12, "library/film")
      }; echo a >library/late; echo rows >db/f`,
    );
    const [saved, request] = [
      await node.print("library", "db"),
      await node[source]("library", "db"),
    ];
    await node.sh(
      `${damageOddities("library")}; echo new >library/photo; echo bad >db/f`,
    );
    assert.deepEqual(keptOf(await node.step("plan", request)), [
      "changes",
      "whole",
    ]);
    await node.step("stage", request);
    await node.sh(
      "cd library; touch -r late ../time; echo b >late; touch -r ../time late",
    );
    assert.deepEqual(keptOf(await node.step("replace", request)), [
      "changes",
      "whole",
    ]);
    assert.equal(await node.print("library", "db"), saved);
    const { path } = node.aside().find(({ kind }) => kind === "changes")!;
    assert.equal(
      await node.sh(`cd ${path}; cat photo late; ls`),
      "new\nb\nlate\nodd\nphoto\n",
    );
    await assert.rejects(
      node.step("plan", node.from("aside", ["library"], request.at)),
      /has only some files .* fleet volume restore --to FOLDER/,
    );
  });
}

for (const source of SOURCES) {
  test(`a ${source} leaves the backup repository inside the data as it is`, async () => {
    await using node = await replacingNode(
      `mkdir -p share/backups/snapshots offsite/snapshots
      echo saved >share/rows; ln -s share/backups linked`,
    );
    const request = await node[source]("share", "offsite");
    await node.sh(
      "echo bad >share/rows; touch share/backups/snapshots/new offsite/snapshots/new",
    );
    await node.step("replace", {
      ...request,
      repository: `${node.disk}/linked`,
    });
    assert.equal(
      await node.sh(
        "cat share/rows; find . -name new ! -path '*/.fleet-work-*'",
      ),
      "saved\n./share/backups/snapshots/new\n",
    );
    await node.sh("touch offsite/snapshots/newer");
    const back = node.from("aside", ["offsite"], request.at);
    await node.step("replace", { ...back, repository: `${node.disk}/offsite` });
    assert.equal(await node.sh("ls offsite/snapshots"), "newer\n");
  });
}

test("a restore and its way back leave unchanged files alone, and no file that only looks so", async () => {
  await using node = await replacingNode(`mkdir disk; truncate -s 128M ../image
    mkfs.btrfs -q ../image; mount -o loop ../image disk; cd disk; mkdir media
    for f in film early late; do echo a >media/$f; done; ln media/film seeded`);
  const print = () => node.sh("cd disk/media; echo $(cat early late) $(stat -c '%i %h' film)");
  const spoil = (name: string) =>
    node.sh(
      `cd disk/media; touch -r ${name} ../time; echo b >${name}; touch -r ../time ${name}`,
    );
  const [saved, request] = [await print(), await node.repository("disk/media")];
  await spoil("early");
  // Only files that have settled are compared ahead.
  const now = Date.now;
  Date.now = () => now() + 60_000;
  await node.step("stage", request).finally(() => Date.now = now);
  await spoil("late");
  const spoiled = await print();
  await node.step("replace", request);
  assert.equal(await print(), saved);
  await node.step("replace", node.from("aside", ["disk/media"], request.at));
  assert.equal(await print(), spoiled);
});

test("a move brings the backup repository along, because its source does not keep it", async () => {
  await using node = await replacingNode("mkdir share");
  const repository = `${node.disk}/share/backups`;
  const arrived = `${node.own}/incoming/${keyOf(node.own, `${node.disk}/share`)}/next`;
  await node.sh(`mkdir -p '${arrived}/backups/snapshots'`);
  await node.step("replace", {
    ...node.from("incoming", ["share"], ""),
    repository,
  });
  assert.equal(await node.sh("ls share/backups"), "snapshots\n");
});

test("old files are deleted only with consent, after the stop, and if the backup can be read", async () => {
  await using node = await replacingNode(`mkdir db; ${random(12, "db/table")}`);
  const [saved, request] = [
    await node.print("db"),
    await node.repository("db"),
  ];
  await node.sh(random(12, "db/table"));
  const [damaged, consented] = [await node.print("db"), {
    ...request,
    mayOverwrite: true,
  }];
  await assert.rejects(
    node.step("stage", request),
    /needs 13 MB, and its disk has 8 MB free: .*--overwrite/,
  );
  await node.sh(
    "cp -r ../repository ../whole; find ../repository/data -size +100k -exec shred -n 1 -x {} +",
  );
  await assert.rejects(node.step("replace", consented), {
    kind: "invalid",
    message: /damaged|lost data/,
  });
  await node.sh("cp -rT ../whole ../repository");
  await node.step("complete", consented);
  assert.equal(await node.print("db"), damaged);
  assert.deepEqual(keptOf(await node.step("replace", consented)), ["nothing"]);
  assert.deepEqual([await node.print("db"), node.aside()], [saved, []]);
  await node.sh(`rm db/table; ${random(12, "other")}`);
  await assert.rejects(
    node.step("plan", { ...consented, at: new Date().toISOString() }),
    /the new data of .* needs 13 MB/,
  );
});

test("a lack of room names the set-aside data that takes it", async () => {
  await using node = await replacingNode(`mkdir db; ${random(6, "db/table")}`);
  const request = await node.repository("db");
  await node.sh(random(4, "db/log"));
  await node.step("replace", request);
  await node.sh(random(6, "db/table"));
  const hint = /has 4 MB free \(set-aside data takes 10 MB: see fleet volume prune\)/;
  await assert.rejects(
    node.step("stage", { ...request, at: new Date().toISOString() }),
    hint,
  );
  await assert.rejects(node.checkpoint("db"), hint);
});

test("lost folders come back with the owners and modes of their parents, and staged data goes", async () => {
  await using node = await replacingNode(
    `mkdir -p home/apps/data; ${random(9, "home/apps/data/f")}
    chown -R 1000:1000 home; chmod 700 home`,
  );
  const owners = () => node.sh("stat -c '%u %g %a' home home/apps home/apps/data/f");
  const [saved, request] = [
    await owners(),
    await node.repository("home/apps/data"),
  ];
  await node.sh("rm -r home");
  for (
    const end of [
      () => node.step("drop", request),
      () => (node.restart(), node.volumes().received.finishInterruptedRenames(signal)),
    ]
  ) {
    await node.step("stage", request);
    assert.notEqual(await node.sh(WORK), "");
    await end();
    assert.equal(await node.sh(WORK), "");
  }
  await node.step("replace", request);
  assert.equal(await owners(), saved);
});

test("the room for a checkpoint is checked without making it", async () => {
  await using node = await replacingNode(
    `mkdir small large; ${random(1, "small/f")}
    ${random(12, "large/f")}`,
  );
  const check = (name: string) =>
    node.checkpoints().checkRoom({
      stack: "shop",
      names: [`${node.disk}/${name}`],
    }, signal);
  await check("small");
  await assert.rejects(check("large"), {
    kind: "invalid",
    message: /a checkpoint of .* needs 13 MB/,
  });
  assert.equal(await node.sh(WORK), "");
});

test("an immutable folder is refused before anything changes", async () => {
  await using node = await replacingNode("mkdir data; echo saved >data/f");
  const request = await node.repository("data");
  await node.sh("chattr +i data");
  await assert.rejects(
    node.step("plan", request),
    /data is immutable: mount the disk/,
  );
});

test("checkpoints and old data lie outside a project's folder, where no build takes them", async () => {
  await using node = await replacingNode(
    `mkdir -p apps/shop/web/data; cd apps/shop
    echo rows >web/data/f; touch compose.yaml web/Dockerfile`,
  );
  const holders = () => node.sh("find . -name '.fleet-work-*' -printf '%h\\n' | sort -u");
  const request = await node.checkpoint("apps/shop/web/data");
  assert.equal(await holders(), "./apps\n");
  await node.sh("echo bad >apps/shop/web/data/f");
  await node.step("replace", request);
  assert.equal(await holders(), "./apps\n");
  await node.sh("rm -r apps/shop");
  await node.step(
    "replace",
    node.from("aside", ["apps/shop/web/data"], request.at),
  );
  assert.equal(await node.sh("cat apps/shop/web/data/f"), "bad\n");
});

test("a link and a mount that were added after the backup stay", async () => {
  await using node = await replacingNode(
    "mkdir -p data/db; echo rows >data/db/f",
  );
  const request = await node.repository("data", "data/db");
  await node.sh(`mv data/db fast; ln -s ../fast data/db; echo bad >fast/f
    mkdir data/films; mount -t tmpfs none data/films; echo film >data/films/f`);
  await node.step("replace", request);
  assert.equal(
    await node.sh("readlink data/db; cat fast/f data/films/f"),
    "../fast\nrows\nfilm\n",
  );
});

test("the next agent finishes a swap that was interrupted at any rename, and no task starts before", async () => {
  await using node = await replacingNode(
    `mkdir -p data/child data/sub; mount -t tmpfs none data/child
    for f in f same child/f sub/f; do echo saved >data/$f; done`,
  );
  const [saved, { move }] = [await node.print("data"), OpenFolder.prototype];
  for (let allowed = 0;; allowed++) {
    const request = await node.checkpoint("data");
    await node.sh(
      "echo bad >data/f; echo bad >data/child/g; mv data/sub data/other",
    );
    let left = allowed;
    OpenFolder.prototype.move = function (...args) {
      return left-- > 0 ? move.apply(this, args) : Promise.reject(new Error("power cut"));
    };
    await node.step("replace", request).catch(() => {}).finally(() =>
      OpenFolder.prototype.move = move
    );
    if (left >= 0) return assert.ok(allowed > 8);
    assert.throws(
      () =>
        node.volumes().received.replacer.swaps.checkWhole([
          `${node.disk}/data/sub`,
        ]),
      /power cut/,
    );
    node.restart();
    await node.volumes().received.finishInterruptedRenames(signal);
    assert.equal(await node.print("data"), saved);
    const { "": top, "/child": child } = node.aside().at(-1)!.pieces!;
    assert.equal(
      await node.sh(
        `cat '${top}/f' '${top}/other/f' '${child}/g' '${top}/same'`,
      ),
      "bad\nsaved\nbad\nsaved\n",
    );
  }
});

/** Lets the method of `OpenFolder` run so many times, and then fails it. */
async function cutShort(
  name: "move" | "removeFile",
  times: number,
  work: () => Promise<unknown>,
) {
  const real = OpenFolder.prototype[name];
  const cut = function (this: OpenFolder, ...args: unknown[]) {
    if (times-- <= 0) throw new Error("power cut");
    return Reflect.apply(real, this, args);
  };
  Object.assign(OpenFolder.prototype, { [name]: cut });
  await assert.rejects(work, /power cut/)
    .finally(() => Object.assign(OpenFolder.prototype, { [name]: real }));
}

test("a new restore takes the place of a swap whose disk is lost, and no task starts between", async () => {
  await using node = await replacingNode(
    `mkdir -p data/child; mount -t tmpfs none data/child
    for f in a b child/a child/b; do echo saved >data/$f; done`,
  );
  const [saved, first] = [
    await node.sh("cat data/a data/child/b"),
    await node.repository("data"),
  ];
  const check = () => node.volumes().received.checkWhole([`${node.disk}/data`], signal);
  await node.sh("echo newer >data/a");
  await cutShort("move", 1, () => node.step("replace", first));
  await node.sh("umount data/child; mount -t tmpfs none data/child");
  node.restart();
  await assert.rejects(
    node.step("replace", first),
    /child is missing: mount its disk/,
  );
  const second = { ...first, at: new Date().toISOString() };
  await node.step("plan", second);
  await assert.rejects(check(), /child is missing/);
  await node.step("stage", second);
  await assert.rejects(check(), /half replaced/);
  await node.step("replace", second);
  await check();
  assert.equal(await node.sh("cat data/a data/child/b"), saved);
  const { pieces } = node.aside().find(({ id }) => id.endsWith(first.at))!;
  assert.equal(await node.sh(`cat '${pieces![""]}/a'`), "newer\n");
});

test("a node says that data is untouched only between the step complete and the first change", async () => {
  for (const change of ["move", "removeFile", "all"] as const) {
    const fill = change === "removeFile"
      ? `${random(6, "db/a")}; ${random(6, "db/b")}`
      : "date >db/a";
    await using node = await replacingNode(`mkdir db; ${fill}`);
    const request = { ...await node.repository("db"), mayOverwrite: true };
    const isUntouched = (at = request.at) =>
      node.volumes().received.isUntouched(
        { at, names: [`${node.disk}/db`] },
        signal,
      );
    await node.sh(fill);
    await node.step("stage", request);
    assert.equal(await isUntouched(), false);
    await node.step("complete", request);
    node.restart();
    assert.deepEqual([await isUntouched(), await isUntouched("2000")], [
      true,
      false,
    ]);
    if (change === "all") await node.step("replace", request);
    else {
      await cutShort(
        change,
        1,
        () =>
          node.step("replace", request).finally(async () =>
            assert.equal(await isUntouched(), false)
          ),
      );
    }
    node.restart();
    assert.equal(await isUntouched(), false);
  }
});

test("no task starts on data whose old files are deleted in part", async () => {
  await using node = await replacingNode(
    `mkdir db; ${random(6, "db/a")}; ${random(6, "db/b")}`,
  );
  const request = { ...await node.repository("db"), mayOverwrite: true };
  const check = () => node.volumes().received.checkWhole([`${node.disk}/db`], signal);
  await node.sh(`${random(6, "db/a")}; ${random(6, "db/b")}`);
  await cutShort("removeFile", 1, () => node.step("replace", request));
  node.restart();
  await assert.rejects(check(), /db is half replaced: restore it/);
  await node.step("replace", request);
  await check();
});

test("a backup that has only the link to a volume's files is refused in its plan", async () => {
  await using node = await replacingNode(
    "mkdir moved; echo rows >moved/f; ln -s moved _data",
  );
  const request = await node.repository("_data");
  const [access, name] = [request.access!, `${node.disk}/_data`];
  const tags = tagsOf({ access, stack: "shop" }, [{
    name,
    path: name,
    slots: [],
    parents: [],
  }], false);
  const { snapshot_id } = await new Restic(access, `${node.disk}/cache`)
    .json<{ snapshot_id: string }>([
      "backup",
      ...tags.map((tag) => `--tag=${tag}`),
      name,
    ], { signal });
  const old = {
    ...node.from("repository", ["_data"], snapshot_id.slice(0, 8)),
    access,
  };
  await assert.rejects(node.step("plan", old), /only a link was saved/);
});
