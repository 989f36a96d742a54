/** Targets of links and names of attributes that are not UTF-8 come back, with the real restic. */
import assert from "node:assert/strict";
import { saveArchive } from "@/src/adapters/host/save_archive.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { restoreSnapshot, withBackups } from "@/tests/support/backup_node.ts";
import { needing } from "@/tests/support/needs.ts";
import { printTrees } from "@/tests/support/tree_print.ts";
import { putSaved } from "./files/adapters/put_sources.ts";
import { savedArchive } from "./files/adapters/saved_files.ts";

const { test } = needing("mount rights", "restic", "python3");
const { signal } = new AbortController();

type World = Parameters<Parameters<typeof withBackups>[0]>[0];

/** restic turns both Latin-1 spellings into the third, which has the character U+FFFD. */
const FILL = String.raw`
os.makedirs(b"share/\xe4"); open("share/file", "w").write("rows")
for index, word in enumerate([b"M\xe4rz", b"M\xf6rz", b"M\xef\xbf\xbdrz"]):
    os.symlink(word, "share/link%d" % index)
    os.setxattr("share/file", b"user." + word, b"\xff\0%d" % index)
os.symlink(b"/long\n\xe4\xb8" + b"x" * 200, b"share/\xe4/\xf6\n")
os.lchown("share/link0", 7, 8)
os.setxattr("share", b"user.\xe4", b"")
os.symlink(b"old\xe4", "changes"); os.symlink(b"old\xe4", "goes")`;

const CHANGE = String.raw`
os.remove("goes"); os.remove("changes"); os.symlink(b"old\xf6", "changes")
os.rename(b"share/\xe4", "moved")
os.setxattr("share", b"user.\xfc", b"late")`;

async function python({ data }: World, script: string): Promise<void> {
  await must(["python3", "-c", `import os\n${script}`], { cwd: data });
}

const sh = ({ data }: World, line: string): Promise<string> =>
  must(["sh", "-ec", line], { cwd: data });

/** Changes the data at the last moment, and again right after the freeze. Returns its print. */
function changeAroundFreeze(world: World): () => string {
  const { engine } = world;
  const request = engine.request.bind(engine);
  let frozen = "";
  engine.onPause = async () => {
    await python(world, CHANGE);
    frozen = await sh(world, printTrees(["*"]));
  };
  engine.request = async (method, path, call) => {
    if (path.endsWith("/unpause")) await sh(world, "rm -r ./*");
    return request(method, path, call);
  };
  return () => frozen;
}

async function restore(world: World, snapshot: string): Promise<void> {
  world.engine.running = false;
  await restoreSnapshot(world, { access: world.backup.access, names: ["db_data"], snapshot });
}

test("a restore, the restore of a path and a download have the exact bytes", () =>
  withBackups(async (world) => {
    const { backups, volumes, folder } = world;
    await python(world, FILL);
    const saved = await sh(world, printTrees(["share"]));
    world.engine.running = false;
    const backup = { ...world.backup, stack: "shop" };
    const { snapshot } = await backups.save(backup, "unused", "", signal);

    await sh(world, "rm -r share");
    await restore(world, snapshot);
    assert.equal(await sh(world, printTrees(["share"])), saved);

    const restic = backups.restic(backup.access);
    const path = { snapshot, name: "db_data", inner: "/share" };
    const job = { ...path, stack: "shop", folders: [], isDryRun: false };
    await sh(world, "rm -r share");
    await putSaved(volumes, restic, job, signal);
    assert.equal(await sh(world, printTrees(["share"])), saved);

    const archive = await savedArchive(restic, { ...path, as: "share" }, signal);
    await saveArchive(archive, `${folder}/out`, "share");
    await sh(world, `diff -r --no-dereference share ${folder}/out/share >&2`);
  }));

test("a backup of few files has the bytes of the moment of the freeze", () =>
  withBackups(async (world) => {
    const { backups, backup } = world;
    await python(world, FILL);
    const frozen = changeAroundFreeze(world);
    const { snapshot } = await backups.save(backup, "freeze", "", signal);
    assert.equal((await backups.snapshots(backup.access, undefined, signal)).length, 1);
    await restore(world, snapshot);
    assert.equal(await sh(world, printTrees(["*"])), frozen());
  }));

test("a backup has the first such bytes, if they appear just before the freeze", () =>
  withBackups(async (world) => {
    const { engine, backups, backup } = world;
    await sh(world, "echo rows >file");
    engine.onPause = () => python(world, String.raw`os.setxattr("file", b"user.\xe4", b"1")`);
    const { snapshot } = await backups.save(backup, "freeze", "", signal);
    const saved = await sh(world, `${printTrees(["file"])}; rm file`);
    await restore(world, snapshot);
    assert.equal(await sh(world, printTrees(["file"])), saved);
  }));

test("a patch has the bytes of the moment of the freeze", () =>
  withBackups(async (world) => {
    const { backups } = world;
    await python(world, `${FILL}\nos.mkdir("still"); os.symlink(b"\\xe4", "still/link")`);
    // After a slow pass to a remote repository, even a few files get a patch.
    const access = { ...world.backup.access, url: `local:${world.backup.access.url}` };
    const backup = { ...world.backup, access };
    const now = performance.now.bind(performance);
    performance.now = () => 1_000 * now();
    const parent = await backups.readAhead(backup, signal).finally(() => performance.now = now);
    const frozen = changeAroundFreeze(world);
    const { snapshot } = await backups.save(backup, "freeze", parent, signal);
    const stored = await backups.restic(backup.access)
      .json<{ original?: string }>(["cat", "snapshot", snapshot], { signal });
    assert.ok(stored.original, "it is a patch");
    await restore(world, snapshot);
    assert.equal(await sh(world, printTrees(["*"])), frozen());
  }));
