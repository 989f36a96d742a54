import assert from "node:assert/strict";
import { needing } from "@/tests/support/needs.ts";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { disk } from "@/src/adapters/health/machine.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { silentLogger } from "@/src/base/log.ts";
import { type Aside, listAside } from "../../set_aside/adapters/entries.ts";
import { Checkpoints } from "./checkpoints.ts";
import { namesIn } from "../../disks/adapters/folders.ts";
import { NodeVolumes } from "../../node_volumes/node_volumes.adapters.ts";
import type { StartHelper } from "../../patch/adapters/agent/helper_process.ts";
import { undoneNote } from "../../replace/model/old_data_words.ts";
import { startInnerHelper } from "@/tests/support/inner_helper.ts";
import { addThinDisk } from "@/tests/support/loop_disks.ts";

const { test } = needing("mount rights", "mkfs.ext4", "mkfs.xfs", "python3");
const { signal } = new AbortController();

function rollBack(checkpoints: Checkpoints, { names, at }: { names: string[]; at: string }) {
  const parts = names.map((name) => ({ name, version: at }));
  return checkpoints.replace("replace", { at: new Date().toISOString(), parts }, signal);
}

/** With `fs`, the folder `disk` has a file system of its own. */
async function node(fs?: "ext4" | "xfs") {
  const root = await Deno.makeTempDir({ dir: "/var/tmp", prefix: "checkpoints-" });
  const sh = (line: string) => must(["sh", "-ec", `cd ${root}; ${line}`]);
  await sh("mkdir engine disk");
  if (fs) await sh(`truncate -s 512M image; mkfs.${fs} -q image; mount -o loop image disk`);
  await sh("mkdir disk/data; cd disk/data; echo one >a; echo same >b; mkdir sub; ln b sub/link");
  const request = (_: string, path: string) =>
    Promise.resolve(
      Response.json(path.startsWith("/info") ? { DockerRootDir: `${root}/engine` } : []),
    );
  const boot = (startHelper: StartHelper = startInnerHelper) =>
    new Checkpoints(
      new NodeVolumes(
        { request } as unknown as EngineApi,
        `${root}/engine`,
        silentLogger,
        startHelper,
      ),
    );
  const { now } = Date;
  // Files count as settled at once, so that the margin hides no fault of the proof.
  Date.now = () => now() + 5_000;
  const wish = (day = 1, names = [`${root}/disk/data`]) => (
    { stack: "shop", names, at: `2026-01-0${day}T00:00:00.000Z`, until: "2026-01-09T00:00:00.000Z" }
  );
  return {
    ...{ root, sh, boot, wish },
    list: () => sh("cd disk/data; find . -printf '%p %y %m %U %n %T@\\n' | sort; grep -r . | sort"),
    aside: () => listAside(`${root}/engine/fleet-volumes`),
    async [Symbol.asyncDispose]() {
      Date.now = now;
      await sh(`umount --lazy disk engine 2>/dev/null || true; rm -r ${root}`);
    },
  };
}

for (const [fs, restarts] of [[undefined, false], ["ext4", true], ["xfs", false]] as const) {
  const where = `${fs ?? "the engine's disk"}${restarts ? ", with a restart of the agent" : ""}`;
  test(`a checkpoint has the last write, and comes back beside the failed data: ${where}`, async () => {
    await using world = await node(fs);
    const { sh, wish, aside } = world;
    let checkpoints = world.boot();
    await checkpoints.copy(wish(), signal);
    assert.deepEqual(aside(), []);
    await assert.rejects(checkpoints.check(wish(), signal), { kind: "not-found" });
    // The first change keeps the file's size and time.
    await sh(
      "cd disk/data; cp -p a ../a; echo two >a; touch -r ../a a; rm b; echo new >c; chown 7 sub",
    );
    const stopped = await world.list();
    if (restarts) checkpoints = world.boot();
    await checkpoints.finish(wish(), signal);
    await sh("cd disk/data; echo migrated >a; rm -r sub");
    for (const _ of ["once", "again"]) await rollBack(world.boot(), wish());
    assert.deepEqual(await world.list(), stopped);
    await checkpoints.drop(wish(), signal);
    const [failed, ...others] = aside();
    assert.deepEqual([Deno.readTextFileSync(`${failed!.path}/a`), others], ["migrated\n", []]);
  });
}

test("a disk without room refuses the copy and keeps the last checkpoint; clones need no room", async () => {
  for (const fs of ["ext4", "xfs"] as const) {
    await using world = await node(fs);
    const { sh, wish, aside, root } = world;
    await sh("mount -t tmpfs -o size=8m none engine");
    const checkpoints = world.boot();
    const both = async (day: number) => {
      await checkpoints.copy(wish(day), signal);
      await checkpoints.finish(wish(day), signal);
    };
    await both(1);
    await sh(
      "fallocate -l 220M disk/data/large; dd if=/dev/zero of=disk/data/more bs=1M count=40 status=none; sync -f disk",
    );
    const { free } = disk(`${root}/disk`);
    if (fs === "ext4") {
      await assert.rejects(both(2), /needs 2\d\d MB, and its disk has 1\d\d MB free: .* --exclude/);
      await checkpoints.drop(wish(2), signal);
    } else await both(2);
    assert.deepEqual(aside().map(({ id }) => id.split("@")[1]), [wish(fs === "ext4" ? 1 : 2).at]);
    assert.ok(free - disk(`${root}/disk`).free < 2 ** 23);
    await checkpoints.expire(Date.parse(wish().until), signal);
    assert.deepEqual(namesIn(`${root}/disk`).filter((name) => name !== "lost+found"), ["data"]);
  }
});

test("a copy that fails keeps the last checkpoint", async () => {
  await using world = await node();
  const { sh, wish, aside } = world;
  const checkpoints = world.boot();
  await checkpoints.copy(wish(1), signal);
  await checkpoints.finish(wish(1), signal);
  const next = aside()[0]!.trees[1]!.replace(wish(1).at, wish(2).at);
  await sh(`mkdir '${next}'; ln -s /nowhere/draft '${next}/data.part'`);
  await assert.rejects(checkpoints.copy(wish(2), signal));
  await checkpoints.check(wish(1), signal);
});

test("a write that the disk has lost fails the last pass, and its repetition copies the file again", async () => {
  await using world = await node();
  const { sh, wish, root } = world;
  await using thin = await addThinDisk(`${root}/disk`);
  await sh("mkdir disk/data");
  // Another program's flush is the first to hear of the error.
  const checkpoints = world.boot(() =>
    startInnerHelper(async (frame) => {
      if (new TextDecoder().decode(frame).includes("result")) await sh("sync -f disk || true");
    })
  );
  await checkpoints.copy(wish(), signal);
  await sh("head -c 8M /dev/urandom >table; cp table disk/data; sync -f disk");
  await thin.exhaust();
  await assert.rejects(checkpoints.finish(wish(), signal), /is not on the disk/);
  await thin.enlarge();
  await checkpoints.finish(wish(), signal);
  await sh("echo migrated >disk/data/table");
  await thin.mountAgain();
  await rollBack(checkpoints, wish());
  await sh("cmp table disk/data/table");
});

test("a checkpoint comes back after the new version has filled the engine's disk", async () => {
  await using world = await node("ext4");
  const { sh, wish } = world;
  await sh("mv engine disk; ln -s disk/engine engine");
  const [checkpoints, before] = [world.boot(), await world.list()];
  await checkpoints.copy(wish(), signal);
  await checkpoints.finish(wish(), signal);
  await sh("cd disk/data; ! fallocate -l 1G table; sync -f .; cat /dev/zero >log || sync -f .");
  await rollBack(checkpoints, wish());
  assert.deepEqual(await world.list(), before);
});

test("a link that has become a folder leads no write out of the copy, and a single file comes back", async () => {
  await using world = await node();
  const { sh, root } = world;
  const wish = world.wish(1, [`${root}/disk/data`, `${root}/disk/file`]);
  await sh(
    `mkdir outside; echo host >outside/x; ln -s ${root}/outside disk/data/d; echo old >disk/file`,
  );
  const checkpoints = world.boot();
  await checkpoints.copy(wish, signal);
  await sh("cd disk/data; rm d; mkdir d; echo container >d/x");
  await checkpoints.finish(wish, signal);
  await sh("echo new >disk/file");
  await rollBack(checkpoints, wish);
  const texts = ["outside/x", "disk/data/d/x", "disk/file"].map((path) =>
    Deno.readTextFileSync(`${root}/${path}`)
  );
  assert.deepEqual(texts, ["host\n", "container\n", "old\n"]);
});

const undo = (checkpoints: Checkpoints, { names, at }: { names: string[]; at: string }) =>
  checkpoints.replace("replace", {
    at: "2026-01-05T00:00:00.000Z",
    isUndo: true,
    parts: names.map((name) => ({ name, version: at })),
  }, signal);

for (const [fs, mount] of [[undefined, ""], ["xfs", ""], [undefined, "tmpfs"]] as const) {
  test(`the way back leaves unchanged files alone, and names the new ones: ${fs ?? (mount || "the engine's disk")}`, async () => {
    await using world = await node(fs);
    const { sh, root, aside } = world;
    if (mount) await sh("mv disk/data .; mount -t tmpfs none disk; mv data disk");
    await sh(`cd disk; echo file >single; cd data; echo film >film; ln film ../download
      for f in "$(printf ' ä\\344')" twin1 twin2; do echo x >"$f"; done; touch -r twin1 twin2`);
    const [checkpoints, wish] = [
      world.boot(),
      world.wish(1, [`${root}/disk/data`, `${root}/disk/single`]),
    ];
    const inodes = () => sh("cd disk; stat -c '%i %h' single data/film data/\\ *");
    const before = [await world.list(), await inodes()];
    await checkpoints.copy(wish, signal);
    await checkpoints.finish(wish, signal);
    await sh(`cd disk/data; cp -p a ../a; echo two >a; touch -r ../a a; chown 0 film
      rm sub/link; ln -f twin1 twin2; for i in 1 2 3 4 5 6; do echo >up$i; done`);
    const failed = await sh("cd disk/data; grep -r . | sort");
    const { Note, NewFiles } = undoneNote(await undo(world.boot(), wish));
    assert.deepEqual([await world.list(), await inodes()], before);
    const { path } = aside().find(({ name, kind }) => name === wish.names[0] && !kind)!;
    assert.equal(await sh(`cd '${path}'; grep -r . | sort`), failed);
    assert.equal(Note, `6 new files of ${wish.names[0]} are set aside in ${path}`);
    assert.equal(NewFiles![0]!.Names, "up1, up2, up3, up4, up5 and 1 more");
  });
}

test("an undo on a full disk moves new and changed files to the engine's disk, or waits for room", async () => {
  await using world = await node();
  const { sh, aside } = world;
  await sh(`mount -t tmpfs -o size=40m none engine; mv disk/data .
    mount -t tmpfs -o size=10m none disk; mv data disk; head -c 6M /dev/urandom >disk/data/table`);
  const [checkpoints, wish, before] = [world.boot(), world.wish(), await world.list()];
  await checkpoints.copy(wish, signal);
  await checkpoints.finish(wish, signal);
  await sh(`fallocate -l 30M engine/filler; cd disk/data; echo row >>table; echo edit >a
    mkdir up; echo photo >"up/$(printf '\\344')"; ln -s a up/link`);
  const SUMS = "find a table up -type f -exec md5sum {} + -o -print | sort";
  const failed = await sh(`cd disk/data; ${SUMS}`);
  await assert.rejects(undo(checkpoints, wish), /make room on it, or in \S+fleet-volumes$/);
  assert.equal(await sh(`rm engine/filler; cd disk/data; ${SUMS}`), failed);
  const { Note } = undoneNote(await undo(checkpoints, wish));
  assert.deepEqual(await world.list(), before);
  assert.equal(undoneNote(await undo(world.boot(), wish)).Note, Note);
  await checkpoints.drop(wish, signal);
  const [{ path, kind }, ...others] = aside() as [Aside];
  assert.deepEqual([await sh(`cd '${path}'; ${SUMS}`), kind, others], [failed, "changes", []]);
  assert.match(Note!, /^only the files of .* that differed are set aside; 1 new file of/);
  assert(Note!.endsWith(`is set aside in ${path}`), Note);
});

test("a full tmpfs gets a file back that changed through a mapping after the comparison", async () => {
  await using world = await node();
  const { sh } = world;
  await sh(`mv disk/data .; mount -t tmpfs -o size=10m none disk; mv data disk
    head -c 6M /dev/urandom >disk/data/table`);
  const [checkpoints, wish] = [world.boot(), world.wish()];
  await checkpoints.copy(wish, signal);
  await checkpoints.finish(wish, signal);
  const parts = wish.names.map((name) => ({ name, version: wish.at }));
  const request = { at: new Date().toISOString(), parts };
  await checkpoints.replace("stage", request, signal);
  // After a read, the page is mapped for writing, so the write sets no time.
  await sh(`python3 -c 'import mmap, os
page = mmap.mmap(os.open("disk/data/a", os.O_RDWR), 0)
page[0]
page[0:3] = b"new"'`);
  await checkpoints.replace("replace", request, signal);
  assert.equal(await sh("cat disk/data/a"), "one\n");
});

/** The agent's own children do not count, so a grandchild holds the file. */
async function hostWriter(path: string): Promise<AsyncDisposable> {
  const args = ["-c", '(exec 3>>"$0"; echo; read _; echo end >&3); :', path];
  const child = new Deno.Command("sh", { args, stdin: "piped", stdout: "piped" }).spawn();
  for await (const _ of child.stdout) break;
  return {
    [Symbol.asyncDispose]: async () => void await Promise.all([child.stdin.close(), child.status]),
  };
}

test("a program of the host that writes to the data refuses a checkpoint, and no undo cuts its file", async () => {
  await using world = await node();
  const [checkpoints, wish] = [world.boot(), world.wish()];
  const [data] = wish.names;
  {
    await using _ = await hostWriter(`${data}/a`);
    const refusal = /program sh \(process \d+\) writes to .* --exclude \S+data shop$/;
    await assert.rejects(checkpoints.checkRoom(wish, signal), refusal);
    await assert.rejects(checkpoints.copy(wish, signal), refusal);
  }
  await checkpoints.copy(wish, signal);
  await checkpoints.finish(wish, signal);
  {
    await using _ = await hostWriter(`${data}/b`);
    await assert.rejects(undo(checkpoints, wish), /stop it or let it finish$/);
  }
  await world.sh("mkdir disk/data/today");
  {
    await using _ = await hostWriter(`${data}/today/recording`);
    assert.deepEqual(undoneNote(await undo(checkpoints, wish)), {});
  }
  assert.equal(await world.sh("cd disk/data; cat b today/recording"), "same\nend\n");
});

test("a checkpoint comes back into its folder after that has moved", async () => {
  await using world = await node();
  const { root, sh } = world;
  const request = world.wish(1, [`${root}/disk/data`, `${root}/disk/data/sub`]);
  const checkpoints = world.boot();
  await checkpoints.copy(request, signal);
  await checkpoints.finish(request, signal);
  await sh("mv disk moved; cd moved/data; echo migrated >a; rm sub/link");
  await checkpoints.check(request, signal);
  const parts = request.names.map((savedAs) => (
    { name: savedAs.replace("/disk/", "/moved/"), savedAs, version: request.at }
  ));
  await checkpoints.replace("replace", { at: new Date().toISOString(), parts }, signal);
  assert.equal(await sh("test ! -e disk; cat moved/data/a moved/data/sub/link"), "one\nsame\n");
});
