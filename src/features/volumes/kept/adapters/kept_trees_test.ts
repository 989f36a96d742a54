import assert from "node:assert/strict";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { saveArchive } from "@/src/adapters/host/save_archive.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { silentLogger } from "@/src/base/log.ts";
import { writeNote } from "../../disks/adapters/own_folder.ts";
import { NodeVolumes } from "../../node_volumes/node_volumes.adapters.ts";
import { KeptTrees } from "./kept_trees.ts";
import { startInnerHelper } from "@/tests/support/inner_helper.ts";

const { signal } = new AbortController();
const AT = "2020-06-01T00:00:00.000Z";
const LATER = "2020-07-01T00:00:00.000Z";

/** A node without containers. Shell lines run in its own folder. */
async function newNode(setUp: string) {
  const root = await Deno.makeTempDir({ dir: "/var/tmp", prefix: "kept-" });
  const own = `${root}/engine/fleet-volumes`;
  await Deno.mkdir(own, { recursive: true });
  const sh = (line: string) => must(["sh", "-ec", `cd ${own}; ${line}`]);
  await sh(setUp);
  const request = (_: string, path: string) =>
    Promise.resolve(
      Response.json(path.startsWith("/info") ? { DockerRootDir: `${root}/engine` } : []),
    );
  const engine = { request } as unknown as EngineApi;
  return {
    root,
    own,
    sh,
    kept: new KeptTrees(new NodeVolumes(engine, `${root}/engine`, silentLogger, startInnerHelper)),
    note: (id: string, note: object) => writeNote(`${own}/aside/${id}/note.json`, note),
    save: (archive: AsyncIterable<Uint8Array>) => saveArchive(archive, `${root}/out`, "top"),
    [Symbol.asyncDispose]: () => Deno.remove(root, { recursive: true }),
  };
}

Deno.test("every stored form has a reason, and only replaced data is as old as its last write", async () => {
  await using node = await newNode(`
    for name in a b c d e; do
      mkdir -p aside/$name@${AT}/data; touch -d 2020-01-01Z aside/$name@${AT}/data/rows
    done
    mkdir -p copies/f/current copies/f/previous incoming/g/next`);
  node.note(`b@${AT}`, { kind: "moved", until: LATER });
  node.note(`c@${AT}`, { kind: "of-a-later-version" });
  node.note(`d@${AT}`, { kind: "changes" });
  node.note(`e@${AT}`, { kind: "copy", isPartial: true });
  writeNote(`${node.own}/copies/f/note.json`, { previous: { at: AT } });
  const writtenAt = "2020-01-01T00:00:00.000Z";
  assert.deepEqual((await node.kept.list({ measure: "age" }, signal)).Trees, [
    { name: "a", time: AT, reason: "replaced", writtenAt },
    { name: "b", time: AT, reason: "moved", until: LATER },
    { name: "c", time: AT, reason: "replaced", writtenAt },
    { name: "d", time: AT, reason: "replaced", isPartial: true },
    { name: "e", time: AT, reason: "copy", isPartial: true },
    { name: "f", time: AT, reason: "previous" },
    { name: "g", time: "unfinished", reason: "unfinished", isPartial: true },
  ]);
  assert.equal((await node.kept.list({ names: ["b"] }, signal)).Trees.length, 1);
});

Deno.test("a file that copies share takes its room only in the newest of them", async () => {
  await using node = await newNode(`
    old=aside/db@${AT}/data; mkdir -p $old copies/db/current copies/db/previous
    for file in copies/db/current/all copies/db/previous/two $old/own; do
      head -c 1048576 /dev/urandom >$file
    done
    ln copies/db/current/all copies/db/previous; ln copies/db/previous/* $old`);
  node.note(`db@${AT}`, { kind: "copy" });
  writeNote(`${node.own}/copies/db/note.json`, { previous: { at: LATER } });
  const { Trees } = await node.kept.list({ measure: "size" }, signal);
  const inMiB = (bytes = 0) => Math.round(bytes / 2 ** 20);
  assert.deepEqual(
    Trees.map(({ reason, bytes, sharedBytes }) => [reason, inMiB(bytes), inMiB(sharedBytes)]),
    [["copy", 3, 2], ["previous", 2, 1]],
  );
});

Deno.test("a whole tree has no size while one of its disks is missing", async () => {
  await using node = await newNode("mkdir ../top; seq 9999 >../top/rows");
  const pieces = { "": `${node.root}/engine/top`, "/mount": `${node.root}/unmounted` };
  node.note(`db@${AT}`, { pieces });
  node.note(`db@${LATER}`, { kind: "changes", pieces });
  const { Trees } = await node.kept.list({ measure: "size" }, signal);
  assert.deepEqual(Trees.map(({ bytes }) => bytes !== undefined), [false, true]);
});

Deno.test("a tree has no size if du fails", async () => {
  await using node = await newNode(`
    mkdir -p aside/db@${AT}/data ../bin; seq 9999 >aside/db@${AT}/data/rows
    ln -s /bin/false ../bin/du`);
  const path = Deno.env.get("PATH")!;
  Deno.env.set("PATH", `${node.root}/engine/bin:${path}`);
  const { Trees } = await node.kept.list({ measure: "size" }, signal)
    .finally(() => Deno.env.set("PATH", path));
  assert.deepEqual(Trees.map(({ bytes }) => bytes), [undefined]);
});

Deno.test("a download joins the pieces of several disks, with odd names and links", async () => {
  await using node = await newNode(`
    mkdir -p ../top/mount ../top/.fleet-work-1 ../inner ../deep; cd ../top
    echo staged >.fleet-work-1/file; echo top >"$(printf 'odd\\344')"; echo rows >grüße; ln grüße twin
    echo long >${"n".repeat(200)}; ln -s /nowhere link; mkfifo pipe
    echo inner >../inner/file; chmod 750 ../inner; echo deep >../deep/file`);
  const [top, inner, deep] = ["top", "inner", "deep"].map((name) => `${node.root}/engine/${name}`);
  node.note(`db@${AT}`, { pieces: { "": top, "/mount": inner, "/a/b": deep } });
  assert.equal(await node.save(await node.kept.archive(`db@${AT}`, signal)), 7);
  await node.sh(`cd ${top}; rm -r .fleet-work-1 pipe mount; mkdir a; cp -a ../inner mount
    cp -a ../deep a/b; diff -r --no-dereference . ${node.root}/out/top`);
  assert.equal(Deno.statSync(`${node.root}/out/top/mount`).mode! & 0o777, 0o750);

  await node.sh("rm -r ../deep");
  await assert.rejects(node.kept.archive(`db@${AT}`, signal), /does not have db@/);
});

Deno.test("a download saves nothing of a previous copy that the next copy has taken", async () => {
  await using node = await newNode("mkdir -p copies/db/previous; seq 99999 >copies/db/previous/f");
  writeNote(`${node.own}/copies/db/note.json`, { previous: { at: AT } });
  const archive = await node.kept.archive(`db@${AT}`, signal);
  async function* overtaken() {
    for await (const bytes of archive) {
      yield bytes;
      writeNote(`${node.own}/copies/db/note.json`, { previous: { at: LATER } });
    }
  }
  await assert.rejects(node.save(overtaken()), /does not have db@/);
  assert.deepEqual([...Deno.readDirSync(`${node.root}/out`)], []);
});

Deno.test("a single file that was left behind is downloaded from its place", async () => {
  await using node = await newNode("mkdir ../../data; echo late >../../data/-notes");
  await node.save(await node.kept.archiveInPlace(`${node.root}/data/-notes`, signal));
  assert.equal(Deno.readTextFileSync(`${node.root}/out/top`), "late\n");
});
