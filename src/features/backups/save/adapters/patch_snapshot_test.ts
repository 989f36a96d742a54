import assert from "node:assert/strict";
import { withBackups } from "@/tests/support/backup_node.ts";
import {
  CHANGE_LIBRARY,
  FILL_LIBRARY,
  mapLibrary,
  withFolder,
} from "@/tests/support/changing_trees.ts";
import { needing } from "@/tests/support/needs.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { namesIn } from "@/src/features/volumes/disks/adapters/folders.ts";
import { NodeBackups } from "../../node_backups.adapters.ts";

const { test } = needing("mount rights", "restic", "python3");
const { signal } = new AbortController();

type World = Parameters<Parameters<typeof withBackups>[0]>[0];

function resticOf({ backup: { access } }: World) {
  const env = { RESTIC_REPOSITORY: access.url, RESTIC_PASSWORD: access.password };
  return (script: string, cwd = "/") =>
    must(["sh", "-ec", `restic --no-cache ${script}`], { env, cwd });
}

/** Runs `act` just before the container thaws. */
function atThaw({ engine }: World, act: () => Promise<unknown>): void {
  const request = engine.request.bind(engine);
  engine.request = async (method, path, call) => {
    if (path.endsWith("/unpause")) await act();
    return request(method, path, call);
  };
}

test("a backup of many files has the very trees that restic finds by reading all in the freeze", () =>
  withBackups(async (world) => {
    const { engine, backups, backup, data, folder } = world;
    const [restic, sh] = [
      resticOf(world),
      (script: string) => must(["sh", "-ec", script], { cwd: data }),
    ];
    await sh(
      `${FILL_LIBRARY}; mv outside ..; ln -s ../outside; head -c 30M /dev/urandom >b/db/large`,
    );
    await using mapper = mapLibrary(data);
    await mapper.write("1st");
    const parent = await backups.readAhead(backup, signal);
    await sh(`echo 1<>b/db/large; rm -r ${folder}/backups/cache`);
    engine.onPause = () => sh(CHANGE_LIBRARY).then(() => mapper.write("end"));
    let scratchMiB = NaN;
    atThaw(world, async () => {
      scratchMiB = parseInt(await sh(`du -sm ${folder}/backups/patch-*`));
      await restic("backup --force --tag all _data", `${data}/..`);
      await sh("echo late >a/still/new; echo late >a/still/1; rm -r a/new a/still/2");
    });
    const { snapshot } = await backups.save(backup, "freeze", parent, signal);
    const [{ tree }] = JSON.parse(await restic("snapshots --json --tag all"));
    assert.equal(JSON.parse(await restic(`cat snapshot ${snapshot}`)).tree, tree);
    assert.ok(scratchMiB < 20, "unchanged chunks need no room");
    assert.deepEqual(namesIn(`${folder}/backups`), ["cache"]);
  }));

test("among many files, those whose stamp proves nothing get a new one for the next backup", () =>
  withBackups(async ({ engine, backups, backup, data }) => {
    const sh = (script: string) => must(["sh", "-ec", script], { cwd: data });
    const ctimeOf = (path: string) => sh(`stat -c %z ${path}`);
    await sh(FILL_LIBRARY);
    await using mapper = mapLibrary(data);
    await mapper.write("1st");
    const mapped = await ctimeOf("b/db/mapped");
    const still = await ctimeOf("a/still/1");
    const parent = await backups.readAhead(backup, signal);
    assert.notEqual(await ctimeOf("b/db/mapped"), mapped);
    let written = "";
    engine.onPause = async () => {
      await sh("echo new >a/same");
      written = await ctimeOf("a/same");
    };
    await backups.save(backup, "freeze", parent, signal);
    assert.notEqual(await ctimeOf("a/same"), written);
    assert.equal(await ctimeOf("a/still/1"), still);
  }));

test("a patch fetches the trees that restic's cache has lost since the live pass", () =>
  withBackups(async (world) => {
    const { backups, backup, data, folder } = world;
    const sh = (script: string) => must(["sh", "-ec", script], { cwd: data });
    await sh(FILL_LIBRARY);
    await backups.readAhead(backup, signal);
    const olderPacks = await sh(`find ${folder}/backups/cache/*/data -type f -printf '%p '`);
    await sh("echo new >new");
    const parent = await backups.readAhead(backup, signal);
    await sh(`rm ${olderPacks}`);
    const { snapshot } = await backups.save(backup, "freeze", parent, signal);
    const restic = resticOf(world);
    assert.ok(JSON.parse(await restic(`cat snapshot ${snapshot}`)).original, "it is a patch");
    await restic("check");
  }));

test("nested parts, a mount inside and a single file are patched, without work folders", () =>
  withBackups((world) =>
    withFolder(async (root, sh) => {
      const { engine, backups } = world;
      const restic = resticOf(world);
      await sh(
        `mkdir -p b/db a/.fleet-work-1; mount -t tmpfs none b/db; ${FILL_LIBRARY}; echo old >file`,
      );
      const others = ["a", "a/less", "b", "file"].map((name) => `${root}/${name}`);
      const backup = { ...world.backup, others };
      await using mapper = mapLibrary(root);
      await mapper.write("1st");
      const parent = await backups.readAhead(backup, signal);
      engine.onPause = () =>
        sh(`${CHANGE_LIBRARY}; echo new >file; mkdir b/.fleet-old a/new/.fleet-new`)
          .then(() => mapper.write("2nd"));
      const { snapshot } = await backups.save(backup, "freeze", parent, signal);
      assert.ok(JSON.parse(await restic(`cat snapshot ${snapshot}`)).original, "it is a patch");
      await backups.tidy(backup, { keep: { Last: 1 }, prune: true }, signal);
      await restic("check --read-data");
      await sh("mkdir back; mount -t tmpfs none back; rmdir a/.fleet-* b/.fleet-* a/new/.fleet-*");
      await restic(`restore ${snapshot} --target back`, root);
      await sh(`for f in a b file; do diff -r $f back${root}/$f >&2; done
        cd back${root}; test a/late -ef b/films/late; test a/film -ef b/films/film`);
    })
  ));

test("a backup has a mapped write on a tmpfs, also if the file is closed by then", () =>
  withBackups((world) =>
    withFolder(async (root, sh) => {
      const backup = { ...world.backup, others: [`${root}/ram`] };
      await sh("mkdir ram; mount -t tmpfs none ram; printf old >ram/f");
      const parent = await world.backups.readAhead(backup, signal);
      // After a read, the page is mapped for writing, so the write sets no time.
      await sh(`python3 -c 'import mmap
page = mmap.mmap(__import__("os").open("ram/f", 2), 0)
page[0]
page[0:3] = b"new"'`);
      const { snapshot } = await world.backups.save(backup, "freeze", parent, signal);
      assert.equal(await resticOf(world)(`dump ${snapshot} ${root}/ram/f`), "new");
    })
  ));

test("a write that the kernel has not reported makes no snapshot, and is in the next attempt", () =>
  withBackups(async (world) => {
    const { engine, backups, backup, data } = world;
    const sh = async (script: string) => void await must(["sh", "-ec", script], { cwd: data });
    await sh(FILL_LIBRARY);
    const parent = await backups.readAhead(backup, signal);
    engine.onPause = () => sh("ln a/same ../new; printf new >../new; rm ../new");
    await assert.rejects(backups.save(backup, "freeze", parent, signal), /without a notice/);
    assert.deepEqual(await backups.snapshots(backup.access, undefined, signal), []);
    const { snapshot } = await backups.save(backup, "freeze", parent, signal);
    assert.equal(await resticOf(world)(`dump ${snapshot} /_data/a/same`), "new");
  }));

test("without room for the changes on the agent's disk, the freeze reads all files", () =>
  withBackups((world) =>
    withFolder(async (root, sh) => {
      const { engine, volumes, backup, data } = world;
      await sh(`mkdir agent; mount -t tmpfs -o size=50m none agent; cd ${data}; ${FILL_LIBRARY}`);
      const backups = new NodeBackups(engine, volumes, `${root}/agent`);
      await backups.start();
      const parent = await backups.readAhead(backup, signal);
      await sh(`head -c 60M /dev/urandom >${data}/large`);
      assert.ok((await backups.save(backup, "freeze", parent, signal)).bytes > 60e6);
    })
  ));

test("a file that the live pass could not read fails the backup, although it has not changed", () =>
  withBackups((world) =>
    withFolder(async (root, sh) => {
      // Reading the first page of this process gives an I/O error.
      await sh(`${FILL_LIBRARY}; mount --bind /proc/${Deno.pid}/mem a/same`);
      const backup = { ...world.backup, name: `${root}/a` };
      const parent = await world.backups.readAhead(backup, signal);
      await assert.rejects(
        world.backups.save(backup, "freeze", parent, signal),
        /could not be read: .*a\/same/,
      );
    })
  ));
