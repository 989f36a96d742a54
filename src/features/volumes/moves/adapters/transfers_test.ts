import assert from "node:assert/strict";
import { MOVED_KEPT_MS } from "@/src/model/data/volume.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { exists, namesIn } from "../../disks/adapters/folders.ts";
import type { NodeVolumes } from "../../node_volumes/node_volumes.adapters.ts";
import { keyOf, writeNote } from "../../disks/adapters/own_folder.ts";
import { needing } from "@/tests/support/needs.ts";
import { landingOf } from "../../copies/adapters/kept_copies.ts";
import type { Quiet } from "../../freeze/adapters/consistent_reads.ts";
import { keepMovedData } from "../../set_aside/adapters/entries.ts";
import { noteLastPass } from "../../set_aside/adapters/sent_notes.ts";
import { leave, noteAllSent } from "./moved_away.ts";
import { adopt, keptOn, prune, putBack } from "@/tests/support/received_data.ts";
import { PatchPair } from "@/tests/support/patch_pair.ts";

const withMounts = needing("mount rights", "rsync", "python3");

const { signal } = new AbortController();
const HOUR_MS = 3_600_000;
const sh = (line: string) => must(["sh", "-ec", line]);
const read = (path: string) => Deno.readTextFileSync(path);

/** Two nodes whose engines have their own folders. Both see the folder `data`. */
async function withNodes(run: (world: ReturnType<typeof worldIn>) => Promise<void>): Promise<void> {
  const world = worldIn(await Deno.makeTempDir({ dir: "/var/tmp", prefix: "transfers-" }));
  const { now } = Date;
  // Files count as settled at once, so that the margin hides no fault of the proof.
  Date.now = () => now() + 5_000;
  try {
    await sh(`cd ${world.root}; mkdir data a b`);
    await run(world);
  } finally {
    Date.now = now;
    await world.pair[Symbol.asyncDispose]();
    // A program of the last transfer may still be ending inside the mount.
    await sh(`umount --lazy ${world.data} 2>/dev/null || true; rm -r ${world.root}`);
  }
}

function worldIn(root: string) {
  const pair = new PatchPair({ source: `${root}/a`, target: `${root}/b` });
  const { source, target, own } = pair;
  let moments = 0;
  const pass = (names: string[], quiet: Quiet) => pair.patch(names, quiet);
  /** Copies are an hour apart, so that the hour names each one. */
  const copy = (...names: string[]) => {
    const last = { at: new Date(++moments * HOUR_MS).toISOString(), from: "a" };
    return pair.patch(names, "freeze", {}, { last });
  };
  /** The id of the set-aside or previous copy with this number. */
  const idOf = async (name: string, moment: number) => {
    const hour = new Date(moment * HOUR_MS).toISOString().slice(0, 13);
    const aside = await keptOn(target);
    return aside.find(({ id }) => id.startsWith(`${name}@${hour}`))!.id;
  };
  const place = (name: string) => `${own}/copies/${keyOf(own, name)}`;
  return { root, data: `${root}/data`, own, pair, source, target, pass, copy, idOf, place };
}

const MAPPER = `
import mmap, sys
file = open(sys.argv[1], "r+b")
page = mmap.mmap(file.fileno(), 0)
for line in sys.stdin:
    page[0:3] = line[:3].encode()
    print(flush=True)`;

for (const [type, work] of ["the disk", "tmpfs"].flatMap((t) => [[t, "copy"], [t, "move"]])) {
  withMounts.test(`a ${work} from ${type} has mapped writes, and changes that keep size and mtime`, () =>
    withNodes(async ({ data, own, pass, copy, place }) => {
      if (type === "tmpfs") await sh(`mount -t tmpfs none ${data}`);
      await sh(`cd ${data}; mkdir x y; for f in mapped '#same' still mode; do printf old >$f; done
        printf one >x/f; printf two >y/f; touch -d @1 '#same' x/f y/f`);
      const args = ["-c", MAPPER, `${data}/mapped`];
      await using writer = new Deno.Command("python3", { args, stdin: "piped", stdout: "piped" })
        .spawn();
      const [input, output] = [writer.stdin.getWriter(), writer.stdout.getReader()];
      const write = (text: string) =>
        input.write(new TextEncoder().encode(`${text}\n`)).then(() => output.read());
      await write("1st");
      await copy(data);
      await write("2nd");
      if (work === "move") await pass([data], "use");
      await write("3rd");
      await sh(`cd ${data}; printf new >'#same'; touch -d @1 '#same'; chmod 600 mode
        mv x z; mv y x; mv z y`);
      await pass([data], work === "copy" ? "freeze" : "unused");
      await input.close();
      await output.cancel();
      const [now, old] = work === "copy"
        ? [`${place(data)}/current`, `${place(data)}/previous`]
        : [`${landingOf(`${own}/incoming/${keyOf(own, data)}`)}/next`, `${place(data)}/current`];
      const texts = (tree: string) => ["mapped", "#same", "x/f"].map((f) => read(`${tree}/${f}`));
      assert.deepEqual([texts(now), texts(old)], [["3rd", "new", "two"], ["1st", "old", "one"]]);
      assert.notEqual(Deno.statSync(`${old}/mode`).mode, Deno.statSync(`${now}/mode`).mode);
      // Moving data lands on its own disk, and no hard link leads there from the copy.
      if (type === "tmpfs" && work === "move") return;
      assert.equal(Deno.statSync(`${old}/still`).ino, Deno.statSync(`${now}/still`).ino);
    }));
}

/** Fails if FIEMAP says that the file's first extent is only in memory (`FIEMAP_EXTENT_DELALLOC`). */
const IS_ON_DISK = `
import fcntl, struct, sys
request = struct.pack("QQIIII", 0, 4096, 0, 0, 1, 0) + bytes(56)
answer = fcntl.ioctl(open(sys.argv[1]), 0xC020660B, request)
assert not struct.unpack_from("I", answer, 72)[0] & 4, "the data is only in memory"`;

withMounts.test("moved data is on the disk when the target confirms it, and so is a copy", () =>
  withNodes(async ({ data, target, pass, place }) => {
    const checkOnDisk = (path: string) => must(["python3", "-c", IS_ON_DISK, path]);
    await sh(`seq 2000 >${data}/copied`);
    await pass([data], "freeze");
    await checkOnDisk(`${place(data)}/current/copied`);
    await pass([data], "use");
    await sh(`seq 2000 >${data}/moved`);
    await pass([data], "unused");
    await adopt(target, data, "incoming");
    await checkOnDisk(`${data}/moved`);
  }));

withMounts.test("the previous copy is kept, and can be put back", () =>
  withNodes(async ({ data, target, copy, idOf }) => {
    for (const text of ["1st", "2nd", "3rd"]) {
      await sh(`printf ${text} >${data}/f`);
      await copy(data);
    }
    assert.deepEqual(await prune(target), []);
    const id = await idOf(data, 2);
    const aside = await keptOn(target);
    assert.deepEqual(aside.map((each) => [each.id, each.reason]), [[id, "previous"]]);
    await putBack(target, data, id);
    assert.equal(read(`${data}/f`), "2nd");
  }));

for (
  const [title, loss] of [
    ["emptied", "rm db/*"],
    ["deleted and made anew", "mkdir new; seq 9000 >new/1; seq 9000 >new/2; rm -r db; mv new db"],
    ["cut to a small part", "echo >db/1; echo >db/2"],
  ]
) {
  withMounts.test(`the good copy of data that was ${title} outlasts later copies and a prune`, () =>
    withNodes(async ({ data, target, copy, idOf }) => {
      const name = `${data}/db`;
      await sh(`mkdir ${name}; printf good >${name}/1; seq 9000 >${name}/2`);
      await copy(name);
      await sh(`cd ${data}; ${loss}`);
      await copy(name);
      await copy(name);
      await prune(target);
      await target.expire(Date.now() + 2 * MOVED_KEPT_MS, signal);
      await putBack(target, name, await idOf(name, 1));
      assert.equal(read(`${name}/1`), "good");
    }));
}

Deno.test("a failover leaves the folder of another app inside the data as it is", () =>
  withNodes(async ({ data, target, copy }) => {
    await sh(`cd ${data}; mkdir site; printf copied >f; printf copied >site/f`);
    await copy(data);
    await sh(`cd ${data}; printf own >f; printf own >site/f`);
    const request = { at: AT, parts: [{ name: data }], pathsOfOtherApps: [`${data}/site`] };
    await target.received.adoptAll("replace", "copies", request, signal);
    assert.deepEqual([read(`${data}/f`), read(`${data}/site/f`)], ["copied", "own"]);
  }));

Deno.test("a link to the outside is sent as a link", () =>
  withNodes(async ({ root, data, copy, place }) => {
    await sh(
      `mkdir ${root}/private; echo secret >${root}/private/f; ln -s ../private ${data}/link`,
    );
    await copy(data);
    assert.equal(Deno.readLinkSync(`${place(data)}/current/link`), "../private");
  }));

withMounts.test("a deleted folder is not copied, and its copy stays", () =>
  withNodes(async ({ data, copy, place }) => {
    const name = `${data}/db`;
    await sh(`mkdir ${name}; printf good >${name}/f`);
    await copy(name);
    await sh(`rm -r ${name}`);
    await assert.rejects(copy(name), { kind: "not-found" });
    assert.equal(read(`${place(name)}/current/f`), "good");
  }));

withMounts.test("if one folder is emptied and filled anew, the old copies of all are set aside", () =>
  withNodes(async ({ data, target, copy, idOf }) => {
    const names = [`${data}/db`, `${data}/wal`];
    const fill = (text: string) => `for f in 1 2 3 4 5; do printf ${text} >db/$f; done`;
    await sh(`cd ${data}; mkdir db wal; ${fill("good")}; printf log >wal/1`);
    await copy(...names);
    await sh(`cd ${data}; rm db/*; ${fill("init")}`);
    await copy(...names);
    const aside = await keptOn(target);
    assert.deepEqual(
      aside.map(({ id, reason }) => [id, reason]),
      [[await idOf(names[0]!, 1), "copy"], [await idOf(names[1]!, 1), "copy"]],
    );
    await putBack(target, names[0]!, aside[0]!.id);
    assert.equal(read(`${data}/db/1`), "good");
  }));

Deno.test("a failover first finishes a keep that was interrupted between two names", () =>
  withNodes(async ({ data, own, target, place }) => {
    const [a, b] = [place(`${data}/a`), place(`${data}/b`)];
    await sh(`mkdir -p ${a}/current ${b}/current ${b}/next; printf new >${b}/next/f`);
    writeNote(`${own}/keeping/1`, [a, b].map((place) => ({ place, note: {} })));
    await adopt(target, `${data}/b`, "copies");
    assert.equal(read(`${data}/b/f`), "new");
  }));

for (
  const [title, path, isMounted] of [
    ["a folder with a strange name", "new/a %HOME% [b]/f", false],
    ["a folder on another file system", "db/f", true],
    ["a mount point", "f", true],
    ["a single file", "acme [1].json", true],
  ] as const
) {
  withMounts.test(`${title} moves, and the source's data is kept for a week`, () =>
    withNodes(async ({ data, source, target, pass }) => {
      if (isMounted) await sh(`mount -t tmpfs none ${data}`);
      const file = `${data}/${path}`;
      const name = file.replace(/\/f$/, "");
      await sh(
        `mkdir -p "$(dirname '${file}')"; printf rows >'${file}'; printf x >${data}/other`,
      );
      await pass([name], "use");
      await pass([name], "unused");
      await noteAllSent(source, [name], { move: "m", at: new Date(0).toISOString() }, signal);
      await leave(source, name, "another move", signal);
      assert.ok(exists(file));
      await leave(source, name, "m", signal);
      assert.ok(!exists(file));
      await sh(`mkdir -p "$(dirname '${file}')"; printf there >'${file}'`);
      await adopt(target, name, "incoming");
      assert.equal(read(file), "rows");
      if (name === data) assert.deepEqual(namesIn(data).sort(), ["f", "other"]);
      const counts = [];
      for (const afterMs of [MOVED_KEPT_MS - 600_000, MOVED_KEPT_MS]) {
        for (const node of [source, target]) {
          const countBefore = (await keptOn(node)).length;
          await node.expire(Date.now() + afterMs, signal);
          await node.expireMoved(Date.now() + afterMs, [name], signal);
          assert.equal((await keptOn(node)).length, countBefore);
          await node.expireMoved(Date.now() + afterMs, [], signal);
          counts.push((await keptOn(node)).length);
        }
      }
      assert.deepEqual(counts, [1, 1, 0, 1]);
    }));
}

const AT = new Date(0).toISOString();
/** Waits until new files get a later time than the earlier ones, because timestamps are coarse. */
const later = (root: string) => sh(`cd ${root}; touch 1; until touch 2; [ 2 -nt 1 ]; do :; done`);

/** Puts the file `f` into the target's landing, and lets the target adopt it as `name`. */
async function moveIn(
  { own, target }: ReturnType<typeof worldIn>,
  part: { name: string; sentAs?: string },
  sparesUnique = true,
): Promise<void> {
  const next = `${own}/incoming/${keyOf(own, part.name)}/next`;
  await sh(`mkdir -p ${next}; printf moved >${next}/f`);
  const request = { at: AT, parts: [part], sparesUnique };
  await target.received.adoptAll("replace", "incoming", request, signal);
}

const keptReasons = async (node: NodeVolumes) => (await keptOn(node)).map(({ reason }) => reason);

Deno.test("a move replaces a photo on its target only if it may, and keeps it for good", () =>
  withNodes(async (world) => {
    const { data: name, target } = world;
    const stateNow = async () => (await target.received.presentData([{ name }], signal))[0]!.state;
    await sh(`mkdir -p ${name}/2027/.fleet-work-0123456789ab`);
    assert.equal(await stateNow(), "none");
    await sh(`printf photo >${name}/2027/new.jpg`);
    assert.equal(await stateNow(), "unique");
    await assert.rejects(moveIn(world, { name }), { facts: { dataInTheWay: [name] } });
    assert.deepEqual([namesIn(name), read(`${name}/2027/new.jpg`)], [["2027"], "photo"]);
    await moveIn(world, { name }, false);
    await prune(target);
    await target.expireMoved(Date.now() + 2 * MOVED_KEPT_MS, [], signal);
    assert.deepEqual([read(`${name}/f`), await keptReasons(target)], ["moved", ["replaced"]]);
  }));

Deno.test("data that is unchanged since a move has sent it is no obstacle, and expires", () =>
  withNodes(async (world) => {
    const { root, data: name, target } = world;
    const send = async () => {
      await later(root);
      await noteLastPass(world.own, name, name);
      await noteAllSent(target, [name], { move: "m", at: AT }, signal);
      await later(root);
    };
    await sh(`printf rows >${name}/f`);
    await send();
    for (const part of [{ name }, { name, sentAs: "another move" }]) {
      await assert.rejects(moveIn(world, part), /other files are in/);
    }
    await sh(`printf more >>${name}/f`);
    await assert.rejects(moveIn(world, { name, sentAs: "m" }), /other files are in/);
    await send();
    await moveIn(world, { name, sentAs: "m" });
    assert.deepEqual(await keptReasons(target), ["moved"]);
    keepMovedData(world.own, name);
    await target.expireMoved(Date.now() + 2 * MOVED_KEPT_MS, [], signal);
    assert.deepEqual(await keptReasons(target), ["replaced"]);
  }));

Deno.test("an unchanged project is no obstacle after a reboot, and never expires", () =>
  withNodes(async (world) => {
    const { root, data: name, own, target } = world;
    const sendAndReboot = async (staying: string[]) => {
      await later(root);
      writeNote(`${own}/sent/${keyOf(own, name)}@began`, "the mounting of an earlier boot");
      await noteAllSent(target, [name], { move: "m", at: AT }, signal, { staying });
      await later(root);
    };
    const moveBack = () => moveIn(world, { name, sentAs: "m" });
    await sh(`printf rows >${name}/f`);
    await sendAndReboot([]);
    await assert.rejects(moveBack(), /other files are in/);
    await sendAndReboot([name]);
    await sh(`printf edit >>${name}/f`);
    await assert.rejects(moveBack(), /other files are in/);
    await sendAndReboot([name]);
    await moveBack();
    assert.deepEqual([read(`${name}/f`), await keptReasons(target)], ["moved", ["replaced"]]);
  }));

withMounts.test("a file that arrives on the source during the last pass stays in its place", () =>
  withNodes(async ({ root, data, source, pass }) => {
    await sh(`printf rows >${data}/f`);
    await pass([data], "unused");
    await sh(`printf photo >${data}/late.jpg`);
    await later(root);
    await noteAllSent(source, [data], { move: "m", at: AT }, signal);
    await leave(source, data, "m", signal);
    assert.deepEqual(namesIn(data).sort(), ["f", "late.jpg"]);
  }));

needing("mount rights", "mkfs.ext4").test(
  "sent data never expires if its disk was mounted anew, because a write can have lost its time",
  () =>
    withNodes(async ({ root, data, source, pass }) => {
      const name = `${data}/db`;
      const mount = `mount -o loop ${root}/image ${data}`;
      await sh(`truncate -s 32M ${root}/image; mkfs.ext4 -q ${root}/image; ${mount}`);
      await sh(`mkdir ${name}; printf rows >${name}/f`);
      await later(root);
      await pass([name], "unused");
      await noteAllSent(source, [name], { move: "m", at: AT }, signal);
      const stateNow = async () =>
        (await source.received.presentData([{ name, sentAs: "m" }], signal))[0]!.state;
      assert.equal(await stateNow(), "spare");
      await sh(`umount ${data}; ${mount}`);
      assert.equal(await stateNow(), "unique");
      await leave(source, name, "m", signal);
      await source.expireMoved(Date.now() + 2 * MOVED_KEPT_MS, [], signal);
      assert.deepEqual([await stateNow(), await keptReasons(source)], ["none", ["replaced"]]);
    }),
);

Deno.test("a node describes folders, and refuses its own and the machine's", () =>
  withNodes(async ({ root, data, source, pass }) => {
    await sh(`cd ${data}; mkdir -p empty/lost+found; printf x >file; mkfifo pipe; ln -s /usr link`);
    const folders = ["empty", "file", "pipe", "missing"].map((name) => `${data}/${name}`);
    assert.deepEqual(
      (await source.describe(folders, signal)).map(({ isEmpty, isShared }) => [isEmpty, isShared]),
      [[true, false], [false, false], [false, true]],
    );
    await assert.rejects(
      pass([`${data}/link`], "use"),
      /belongs to the machine/,
    );
    await assert.rejects(pass([root], "use"), /fleet or the engine owns/);
  }));
