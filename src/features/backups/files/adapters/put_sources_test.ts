/** Single files of a backup, with the real restic on real disks. */
import assert from "node:assert/strict";
import { addThinDisk, hearingFirst } from "@/tests/support/loop_disks.ts";
import { needing } from "@/tests/support/needs.ts";
import { replacingNode } from "@/tests/support/replacing_node.ts";
import { saveArchive } from "@/src/adapters/host/save_archive.ts";
import { OpenFolder } from "@/src/features/volumes/disks/adapters/open_folder.ts";
import { Restic } from "../../repository/adapters/restic.ts";
import { putKept, putSaved } from "./put_sources.ts";
import { listSaved, savedArchive } from "./saved_files.ts";

const { test } = needing("mount rights", "restic");
const { signal } = new AbortController();
const SQLITE = "printf 'SQLite format 3\\000rows'";
const FILES = `mkdir -p data/a/deep outside; echo one >data/a/one; echo two >data/a/two
  echo three >'data/a/deep/t[h]*ree'; ln -s ../one data/a/deep/link; echo odd >"data/a/$(printf '\\377')"
  chown -hR 1234:56 data/a; chmod 4750 data/a/one; chmod 2770 data/a/deep; echo safe >outside/one`;

/** A node whose folders `names` are in a backup. */
async function savedNode(setUp: string, names = ["data"]) {
  const node = await replacingNode(setUp);
  return await withBackup(node, names);
}

async function withBackup(node: Awaited<ReturnType<typeof replacingNode>>, names: string[]) {
  const { access, parts } = await node.repository(...names);
  const restic = new Restic(access!, `${node.disk}/../cache`);
  const folders = parts.map(({ name }) => name);
  const saved = (inner: string, name = "data") => (
    { snapshot: parts[0]!.version!, name: `${node.disk}/${name}`, inner }
  );
  const put = (
    inner: string,
    { name = "data", isDryRun = false, spared = [] as string[] } = {},
  ) => {
    const request = { ...saved(inner, name), stack: "shop", folders, spared, isDryRun };
    return putSaved(node.volumes(), restic, request, signal);
  };
  const bringBack = (id: string | undefined, isDryRun = false) => {
    const [name = "", time = ""] = id!.split("@");
    return putKept(node.volumes(), { name, time, stack: "shop", folders, isDryRun }, signal);
  };
  /** This node has no engine, so a container is only claimed. */
  const setRunning = (isRunning: boolean) => {
    const app = { id: "1", name: "app", state: "running", isTask: true, reaches: [] };
    const writers = isRunning ? [app] : [];
    const { data } = node.volumes();
    data.writers = () => Promise.resolve(writers);
    data.users = () => Promise.resolve(writers);
    const sources = isRunning ? folders : [];
    data.writtenMounts = () => Promise.resolve(sources);
  };
  setRunning(true);
  const leftovers = () =>
    node.sh("find data -name '.fleet-*'; ls ../engine/fleet-volumes/replacing");
  return { ...node, restic, saved, put, bringBack, setRunning, leftovers };
}

const LAYOUTS = { "a folder": "", "a mount point": "mkdir data; mount -t tmpfs none data" };

for (const [layout, setUp] of Object.entries(LAYOUTS)) {
  test(`a path in ${layout} comes back exactly, newer files stay, and replaced ones are set aside`, async () => {
    await using node = await savedNode(`${setUp}\n${FILES}`);
    const saved = await node.print("data/a");
    await node.sh(`cp -p data/a/two time; echo bad >data/a/two; touch -r time data/a/two
      rm -r data/a/deep data/a/one; chmod 700 data/a; echo new >data/a/new`);
    const damaged = await node.print("data");
    const counts = { Added: 3, Replaced: 1, Unchanged: 1, Removed: 0, Skipped: 0 };
    assert.deepEqual(await node.put("/a", { isDryRun: true }), counts);
    assert.equal(await node.print("data"), damaged);

    const { AsideIn, KeptID: _, ...result } = await node.put("/a");
    assert.deepEqual(result, counts);
    await node.sh("touch -r data/a time; rm data/a/new; touch -r time data/a");
    assert.equal(await node.print("data/a"), saved);
    assert.equal(await node.sh(`cd ${AsideIn}; find . -type f; cat a/two`), "./a/two\nbad\n");
    assert.deepEqual(node.aside().map(({ kind, path }) => [kind, path]), [["changes", AsideIn]]);

    await node.sh("rm -r data/a");
    assert.equal((await node.put("/a/deep/t[h]*ree")).Added, 1);
    assert.equal(await node.sh("stat -c '%u %a' data/a/deep; ls data/a"), "1234 2770\ndeep\n");
    assert.equal(await node.leftovers(), "");
  });

  test(`the files that a put in ${layout} has replaced come back, and all others stay`, async () => {
    await using node = await savedNode(`${setUp}\n${FILES}`);
    await node.sh("echo edited | tee data/a/two data/a/deep/t*; rm data/a/one");
    const facts = "stat -c '%n %u %a' data/a data/a/deep data/a/deep/t*; stat -c %y data/a/two";
    const before = await node.sh(facts);
    const { KeptID } = await node.put("/a");
    await node.sh("rm -r data/a/deep; echo new >data/a/new");
    const counts = { Added: 1, Replaced: 1, Unchanged: 0, Removed: 0, Skipped: 0 };
    assert.deepEqual(await node.bringBack(KeptID, true), counts);
    assert.equal(await node.sh("cat data/a/two"), "two\n");

    const back = await node.bringBack(KeptID);
    const texts = await node.sh("cd data/a; cat two deep/t* one new");
    assert.equal(texts, "edited\nedited\none\nnew\n");
    assert.equal(await node.sh(facts), before);
    // Nothing is used up, and the way back has a way back too.
    await node.sh("echo later >data/a/two");
    await node.bringBack(back.KeptID);
    assert.equal(await node.sh("cat data/a/two"), "two\n");
    await node.bringBack(KeptID);
    assert.equal(await node.sh("cat data/a/two"), "edited\n");
    assert.equal(await node.leftovers(), "");
  });
}

test("replaced files never come back as a part of a database, or through a new link", async () => {
  await using node = await savedNode(
    `mkdir -p data/pg outside; echo 16 >data/pg/PG_VERSION; echo rows >data/pg/table
    echo index >data/pg/index; ${SQLITE} >data/app.db; ${SQLITE} >data/other.db; echo a >file`,
    ["data", "file"],
  );
  node.setRunning(false);
  await node.sh(`echo 17 >data/pg/PG_VERSION; echo more >>data/pg/table; echo log >data/app.db-wal
    echo more >>data/other.db; echo b >file`);
  const [folder, log, whole] = [
    await node.put("/pg"),
    await node.put("/app.db"),
    await node.put("/other.db"),
  ];
  const restored = await node.print("data");
  await assert.rejects(node.bringBack(folder.KeptID), /pg\/\w+ is only a part of a database/);
  await assert.rejects(node.bringBack(log.KeptID), /app.db-wal is only a part of a database/);
  node.setRunning(true);
  await assert.rejects(node.bringBack(whole.KeptID), /the app is running/);
  assert.equal(await node.print("data"), restored);

  node.setRunning(false);
  await node.sh("echo log >data/other.db-wal");
  const { Replaced, Removed } = await node.bringBack(whole.KeptID);
  assert.deepEqual([Replaced, Removed], [1, 1]);
  await node.bringBack((await node.put("", { name: "file" })).KeptID);
  assert.equal(await node.sh("cat file"), "b\n");
  await node.sh("mv data old; ln -s outside data");
  await assert.rejects(node.bringBack(whole.KeptID), /is no longer in .*data: add --to/);
});

test("a name is found as typed, also if it is decomposed, and with escapes if it is not UTF-8", async () => {
  await using node = await savedNode(
    `mkdir data; cd data; ae=$(printf '\\344'); oe=$(printf '\\366')
    mkdir "B\${ae}r"; echo ae >"B\${ae}r/M\${ae}rz"; echo oe >"B\${ae}r/M\${oe}rz"
    echo mac >"B\${ae}r/$(printf 'U\\314\\210bung')"`,
  );
  const namesIn = async (inner: string, pattern?: string) =>
    (await listSaved(node.restic, { ...node.saved(inner), pattern }, signal)).Entries
      .map(({ Name }) => Name.normalize()).sort();
  assert.deepEqual(await namesIn("/B\\xe4r"), ["M\\xe4rz", "M\\xf6rz", "Übung"]);
  assert.deepEqual(await namesIn("/B\\xe4r", "Üb*"), ["Übung"]);
  assert.deepEqual(await namesIn("/B\\xe4r/Mörz"), []);
  for (
    const [inner, file] of [["/B\\xe4r/M\\xf6rz", "a"], [
      "/B\\xe4r",
      "b/$(printf 'M\\366rz')",
    ]] as const
  ) {
    const archive = await savedArchive(node.restic, { ...node.saved(inner), as: "x" }, signal);
    await saveArchive(archive, `${node.disk}/out`, file[0]!);
    assert.equal(await node.sh(`cat out/${file}`), "oe\n");
  }

  await node.sh("rm -r data/B*");
  assert.equal((await node.put("/B\\xe4r/M\\xf6rz")).Added, 1);
  assert.equal((await node.put("/B\\xe4r/Übung")).Added, 1);
  assert.equal(
    await node.sh("LC_ALL=C ls -b data/B* data; cat data/B*/M*"),
    "data:\nB\\344r\n\ndata/B\\344r:\nM\\366rz\nU\\314\\210bung\noe\n",
  );
});

test("no link leads a restore of a path out of the data", async () => {
  await using node = await savedNode(FILES, ["data", "data/a"]);
  const outside = await node.print("outside");
  await node.sh("mv data/a data/b; ln -s ../outside data/a");
  await assert.rejects(node.put("/a/one"), /a is a link now, which a restore never follows/);
  await assert.rejects(node.put("/one", { name: "data/a" }), /the link .*data\/a has moved/);
  // A link in the place of the restored entry is set aside like a file.
  assert.equal((await node.put("/a")).Replaced, 1);
  await node.sh("ln -sf ../../outside/one data/a/one");
  const { AsideIn } = await node.put("/a/one");
  assert.equal(
    await node.sh(`cat data/a/one; readlink ${AsideIn}/a/one`),
    "one\n../../outside/one\n",
  );

  // The app plants the link after the plan, just before the folder is opened for writing.
  await node.sh("rm data/a/one");
  const { ensure } = OpenFolder.prototype;
  OpenFolder.prototype.ensure = function (name) {
    if (name === "a") {
      Deno.renameSync(`${node.disk}/data/a`, `${node.disk}/data/c`);
      Deno.symlinkSync("../outside", `${node.disk}/data/a`);
    }
    return ensure.call(this, name);
  };
  await assert.rejects(node.put("/a/one"), /cannot be replaced/)
    .finally(() => OpenFolder.prototype.ensure = ensure);
  assert.equal(await node.print("outside"), outside);
});

test("a running database's files are refused, and a stopped one comes back without its newer files", async () => {
  await using node = await savedNode(`mkdir -p data/pg/base; echo 15 >data/pg/PG_VERSION
    echo rows >data/pg/base/1; ${SQLITE} >data/app; echo log >data/app-wal; echo text >data/notes`);
  await node.sh(`echo more | tee -a data/pg/base/1 data/app data/app-wal data/notes data/app-shm
    mkdir data/pg/wal; echo newer >data/pg/wal/2`);
  const before = await node.print("data");
  for (const path of ["", "/pg", "/pg/base/1", "/app", "/app-wal"]) {
    await assert.rejects(
      node.put(path),
      /belongs to a database.*--to FOLDER.*compose -p shop stop/,
    );
  }
  {
    using _ = await Deno.open(`${node.disk}/data/notes`, { append: true });
    await assert.rejects(node.put("/notes"), /a program has notes open for writing/);
  }
  assert.equal(await node.print("data"), before);
  assert.equal((await node.put("/notes")).Replaced, 1);

  node.setRunning(false);
  assert.equal((await node.put("/pg")).Removed, 1);
  assert.equal((await node.put("/app")).Removed, 1);
  assert.equal(
    await node.sh("cd data; echo * pg/*; cat app-wal"),
    "app app-wal notes pg pg/PG_VERSION pg/base\nlog\n",
  );
});

test("a file that is mounted alone needs its container stopped", async () => {
  await using node = await savedNode("echo good >data");
  await node.sh("echo bad >data");
  await assert.rejects(node.put(""), /a running container mounts the file/);
  node.setRunning(false);
  await node.put("");
  assert.equal(await node.sh("cat data"), "good\n");
});

test("without room, or with a folder in a file's place, nothing changes", async () => {
  await using node = await savedNode(
    "mkdir data; head -c 12M /dev/urandom >data/large; echo x >data/x",
  );
  await node.sh("echo more >>data/large; rm data/x; mkdir data/x");
  const before = await node.print("data");
  await assert.rejects(node.put("/large"), /needs 13 MB, and its disk has 8 MB free/);
  await assert.rejects(node.put("/x"), /x is a folder now/);
  assert.equal(await node.print("data"), before);
});

test("a list is bounded, and a download has the files with their owners and times", async () => {
  await using node = await savedNode(
    `${FILES}; mkdir data/many; (cd data/many; seq 1200 | xargs touch)
    mkdir -p data/a/$(printf %0200d 1); echo long >data/a/$(printf %0200d 1)/ä; touch -d @1000 data/a/two`,
  );
  const list = (inner: string, pattern?: string) =>
    listSaved(node.restic, { ...node.saved(inner), pattern }, signal);
  const many = await list("/many");
  assert.deepEqual([many.Entries.length, many.Total], [1_000, 1_200]);
  assert.deepEqual((await list("/many", "119*9")).Entries.map(({ Name }) => Name), ["1199"]);
  assert.equal((await list("/a/deep/link/x")).Entry, undefined);

  const save = async (inner: string, as: string) => {
    const archive = await savedArchive(node.restic, { ...node.saved(inner), as }, signal);
    return await saveArchive(archive, `${node.disk}/copy`, as);
  };
  assert.deepEqual([await save("/a", "a"), await save("/a/two", "two")], [6, 1]);
  await assert.rejects(save("/a/one", "two"), /copy\/two exists/);
  assert.equal(
    await node.sh(
      "cd copy; ls -A; cat a/0*/ä a/deep/link; stat -c '%u %Y' two a/two; stat -c %a a/one",
    ),
    "a\ntwo\nlong\none\n1234 1000\n1234 1000\n750\n",
  );
});

test("a file that is mounted alone is not replaced through the folder around it", async () => {
  await using node = await savedNode(FILES, ["data", "data/a/two"]);
  await node.sh("echo bad >data/a/two; rm data/a/one");
  const before = await node.print("data");
  for (const path of ["", "/a", "/a/two"]) {
    await assert.rejects(node.put(path), /a running container mounts the file a\/two/);
  }
  assert.equal(await node.print("data"), before);
  assert.equal((await node.put("/a/one")).Added, 1);
});

test("a stopped database gets no single file of another moment, except its settings", async () => {
  await using node = await savedNode(`mkdir -p data/pg/base/5; cd data; ${SQLITE} >app
    echo 15 | tee pg/PG_VERSION pg/base/5/PG_VERSION pg/base/5/1 pg/pg_hba.conf app-wal`);
  await node.sh("cd data; echo more | tee -a pg/base/5/1 pg/pg_hba.conf app app-wal");
  node.setRunning(false);
  const before = await node.print("data");
  for (const path of ["/pg/base", "/pg/base/5", "/pg/base/5/1"]) {
    await assert.rejects(node.put(path), /only comes back whole.* restore the folder pg$/);
  }
  await assert.rejects(node.put("/app-wal"), /only comes back whole.* restore app$/);
  assert.equal(await node.print("data"), before);
  assert.equal((await node.put("/pg/pg_hba.conf")).Replaced, 1);
});

test("odd names come back, alone and in a download", async () => {
  const names = ["-rf", " a b ", "$HOME", "a\\b", "a\nb", "!x", "#x", "**", "я".repeat(127)];
  await using node = await savedNode(`mkdir -p data/a; cd data/a
    touch -- ${
    names.map((name) => `'${name}'`).join(" ")
  } "$(printf 'M\\374ller')" "$(printf 'M\\366ller')"`);
  const saved = await node.print("data/a");
  await node.sh("rm -r data/a");
  for (const name of names) assert.equal((await node.put(`/a/${name}`)).Added, 1, name);
  assert.equal((await node.put("/a")).Added, 2);
  assert.equal(await node.print("data/a"), saved);

  const archive = await savedArchive(node.restic, { ...node.saved("/a"), as: "a" }, signal);
  await saveArchive(archive, `${node.disk}/copy`, "a");
  await node.sh("diff -r data/a copy/a");
});

test("a folder takes the place of a file, and files return into a mount inside the data", async () => {
  await using node = await savedNode(`mkdir -p data/a data/disk; mount -t tmpfs none data/disk
    echo one | tee data/a/one data/disk/one`);
  await node.sh("rm -r data/a; echo file >data/a; echo bad >data/disk/one");
  const { AsideIn } = await node.put("");
  assert.equal(
    await node.sh(`cat data/a/one data/disk/one ${AsideIn}/a ${AsideIn}/disk/one`),
    "one\none\nfile\nbad\n",
  );
});

test("a restored path leaves another app's folder in it as it is", async () => {
  await using node = await savedNode(FILES);
  await node.sh("rm data/a/two data/a/deep/link; chmod 700 data/a/deep");
  const theirs = await node.print("data/a/deep");
  assert.equal((await node.put("/a", { spared: ["/a/deep"] })).Added, 1);
  assert.equal(await node.print("data/a/deep"), theirs);
});

needing("mount rights", "restic", "mkfs.ext4").test(
  "a lost write keeps the old file, even if another program gets the error first",
  async () => {
    await using disks = await replacingNode("");
    await using thin = await addThinDisk(`${disks.disk}/thin`);
    await disks.sh("mkdir thin/data; head -c 6M /dev/urandom >thin/data/table");
    const node = await withBackup(disks, ["thin/data"]);
    await node.sh("echo newer >>thin/data/table; sync -f thin");
    const before = await node.print("thin/data");
    await thin.exhaust();
    using _ = hearingFirst(`${node.disk}/thin`);
    await assert.rejects(node.put("/table", { name: "thin/data" }), /is not on the disk/);
    assert.equal(await node.print("thin/data"), before);
  },
);
