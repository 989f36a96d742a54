import assert from "node:assert/strict";
import { serveBackups } from "@/tests/support/backup_server.ts";
import { FILL_WITH_MODES, LIST_WITH_MODES } from "@/tests/support/special_modes.ts";
import { keptOn } from "@/tests/support/received_data.ts";
import { until } from "@/tests/support/until.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { NodeBackups } from "./node_backups.adapters.ts";
import { emptyRepository, restoreSnapshot, withBackups } from "@/tests/support/backup_node.ts";
import { needing } from "@/tests/support/needs.ts";
import { Faults } from "@/src/base/faults.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";

const { test } = needing("mount rights", "restic", "python3");

const signal = new AbortController().signal;

test("a volume is restored as it was at the moment of the backup", () =>
  withBackups(async ({ engine, volumes, backups, backup, data }) => {
    await Deno.writeTextFile(`${data}/word`, "one");
    await Deno.chown(data, 70, 70);
    await Deno.chmod(data, 0o750);
    await Deno.mkdir(`${data}/modes`);
    const inModes = (script: string) => must(["sh", "-ec", script], { cwd: `${data}/modes` });
    const modes = await inModes(`${FILL_WITH_MODES}; ${LIST_WITH_MODES}`);
    await Deno.link(`${data}/word`, `${data}/same`);
    await Deno.symlink("word", `${data}/link`);
    await Deno.writeFile(`${data}/film`, crypto.getRandomValues(new Uint8Array(60_000)));
    const parent = await backups.readAhead(backup, signal);
    await Deno.writeTextFile(`${data}/word`, "two");
    const saved = await backups.save(backup, "freeze", parent, signal);
    assert.deepEqual(engine.calls.filter((call) => call.endsWith("pause")), [
      "POST /containers/c1/pause",
      "POST /containers/c1/unpause",
    ]);
    assert.ok(saved.pauseMs > 0);
    assert.ok(60_000 <= saved.added && saved.added <= saved.bytes, `${saved.added} were new`);
    await Deno.writeTextFile(`${data}/word`, "three");

    const { access } = backup;
    await backups.tidy(backup, { keep: { Last: 3 }, prune: true }, signal);
    const found = await backups.snapshots(access, undefined, signal);
    assert.deepEqual(found.map(({ ID, Volume }) => [ID, Volume]), [
      [saved.snapshot.slice(0, 8), "db_data"],
    ]);
    let read = 0;
    await backups.check(access, found[0]!.ID, (count) => read += count, signal);
    assert.ok(read > 1_000);
    await assert.rejects(backups.check(access, "00000000", () => {}, signal), {
      message: /^snapshot 00000000 cannot be read/,
      facts: { isUnread: true },
    });

    const restore = () =>
      restoreSnapshot({ volumes, backups }, { access, names: ["db_data"], snapshot: found[0]!.ID });
    await assert.rejects(restore(), /a container uses/);
    engine.running = false;
    await restore();
    assert.equal(await Deno.readTextFile(`${data}/same`), "two");
    assert.equal(await Deno.readLink(`${data}/link`), "word");
    const { mode, uid } = await Deno.stat(data);
    assert.deepEqual([mode! & 0o777, uid], [0o750, 70]);
    assert.equal(await inModes(LIST_WITH_MODES), modes);
    assert.equal((await Deno.stat(`${data}/word`)).nlink, 2);
    assert.equal((await keptOn(volumes)).length, 1);
  }));

test("a backup leaves out the repository inside its data", () =>
  withBackups(async ({ backups, backup: outside, data, folder }) => {
    const access = await emptyRepository(`${data}/backups`);
    const backup = { ...outside, access };
    await Deno.writeTextFile(`${data}/backups/notes`, "one");
    const parent = await backups.readAhead(backup, signal);
    const { snapshot, bytes } = await backups.save(backup, "freeze", parent, signal);
    const env = { RESTIC_REPOSITORY: access.url, RESTIC_PASSWORD: access.password, HOME: folder };
    const listed = await must(["restic", "ls", "--quiet", snapshot], { env });
    assert.deepEqual([listed, bytes], ["/_data\n/_data/backups\n/_data/backups/notes\n", 3]);
  }));

test("nodes with different data each keep the configured number of snapshots", () =>
  withBackups(async ({ backups, backup, data, folder }) => {
    const { access, name } = backup;
    const env = { RESTIC_REPOSITORY: access.url, RESTIC_PASSWORD: access.password, HOME: folder };
    const save = async (word: string) => {
      await Deno.writeTextFile(`${data}/word`, word);
      return (await backups.save(backup, "freeze", "", signal)).snapshot;
    };
    const args = ["tag", "--set", "fleet-volume,fleet-node-other", await save("one")];
    const { success } = await new Deno.Command("restic", { args, env, stdout: "null" }).output();
    assert.ok(success);
    await save("two");
    const last = await save("three");
    const tidying = { keep: { Last: 1 }, prune: false, ownHistory: true };
    await backups.tidy(backup, tidying, signal);
    const found = await backups.snapshots(access, name, signal);
    assert.deepEqual(found.map(({ Node }) => Node), [Deno.hostname(), "other"]);
    assert.equal(found[0]!.ID, last.slice(0, 8));
  }));

test("a backup succeeds while another cluster tidies the same repository", () =>
  withBackups(async ({ backups, backup, data }) => {
    const of = (cluster: string) => ({ ...backup, access: { ...backup.access, cluster } });
    await Deno.writeTextFile(`${data}/word`, "one");
    const parent = await backups.readAhead(of("one"), signal);
    await backups.tidy(of("two"), { keep: { Last: 1 }, prune: false }, signal);
    const { snapshot } = await backups.save(of("one"), "freeze", parent, signal);
    await backups.tidy(of("one"), { keep: { Last: 1 }, prune: false }, signal);
    const left = [...Deno.readDirSync(`${backup.access.url}/snapshots`)];
    assert.deepEqual(left.map(({ name }) => name.slice(0, 8)), [snapshot.slice(0, 8)]);
  }));

test("a file that changes during the first pass of a backup is marked to be read again", () =>
  withBackups(async ({ backups, backup, data, folder }) => {
    const own = `${folder}/backups`;
    await Deno.writeTextFile(`${data}/old`, "one");
    const reading = backups.readAhead(backup, signal);
    await until(
      "a file changes during the pass",
      () => {
        const mark = [...Deno.readDirSync(own)].find(({ name }) => name.startsWith("pass-"));
        Deno.writeTextFileSync(`${data}/new`, "one");
        return mark !== undefined &&
          Deno.statSync(`${data}/new`).mtime! > Deno.statSync(`${own}/${mark.name}`).mtime!;
      },
      10_000,
      1,
    );
    await reading;
    /**
     * Whether the file's ctime is later than its mtime. Uses `stat`, because Deno's ctime has only
     * whole seconds.
     */
    const isChanged = async (name: string) => {
      const args = ["-c", "%y|%z", `${data}/${name}`];
      const { stdout } = await new Deno.Command("stat", { args }).output();
      const [written, changed] = new TextDecoder().decode(stdout).trim().split("|");
      return changed! > written!;
    };
    assert.deepEqual([await isChanged("old"), await isChanged("new")], [false, true]);
  }));

test("commands in labels run before and after a backup, and a failure is reported", () =>
  withBackups(async ({ engine, backups, backup, data }) => {
    const ran: string[][] = [];
    engine.onExec = (command) => {
      ran.push(command);
      Deno.writeTextFileSync(`${data}/dump`, "all rows");
      return command.includes("fails") ? 3 : 0;
    };
    engine.labels = {
      "com.docker.swarm.service.name": "db",
      "docker-volume-backup.archive-pre": "pg_dump -f '/data/my dump'",
      "docker-volume-backup.copy-post": "rm /data/dump",
      "docker-volume-backup.exec-label": "night",
    };
    const services = { db: { "io.fleet.backup.before": "pg_dump >/data/dump" } };
    const labelled = { ...backup, labels: { services, execLabel: "night" } };
    const parent = await backups.readAhead(labelled, signal);
    await backups.save(labelled, "freeze", parent, signal);
    await backups.commandsAfter(labelled, true, signal);
    assert.deepEqual(ran, [
      ["sh", "-c", "pg_dump >/data/dump"],
      ["pg_dump", "-f", "/data/my dump"],
      ["rm", "/data/dump"],
    ]);
    const other = { ...backup, labels: { services: {}, execLabel: "day" } };
    await backups.readAhead(other, signal);
    assert.equal(ran.length, 3);
    engine.labels = { "io.fleet.backup.before": "fails" };
    await assert.rejects(
      backups.readAhead(backup, signal),
      /the command "fails" in container db ended with code 3: oops \(hidden\)/,
    );
  }));

test("processes that a killed agent left behind are ended by the next agent", () =>
  withBackups(async ({ engine, volumes, backups, backup, folder }) => {
    const freeze = Promise.withResolvers<void>();
    const frozen = Promise.withResolvers<void>();
    engine.onPause = () => {
      frozen.resolve();
      return freeze.promise;
    };
    const saving = backups.save(backup, "freeze", "", signal);
    saving.catch(() => {});
    await frozen.promise;
    await new NodeBackups(engine, volumes, folder).start();
    freeze.resolve();
    await assert.rejects(saving);
    await backups.restic(backup.access).clearLocks(signal);
    assert.deepEqual([...Deno.readDirSync(`${backup.access.url}/locks`)], []);
    assert.deepEqual([...Deno.readDirSync(`${folder}/backups`)].map(({ name }) => name), ["cache"]);
  }));

test("a repository can be on a server", () =>
  withBackups(async ({ backups, backup, data }) => {
    const server = serveBackups("ann", "secret");
    try {
      const access = { ...backup.access, url: server.url };
      assert.equal(await backups.open(access, true, signal), true);
      await Deno.writeTextFile(`${data}/word`, "one");
      const saved = await backups.save({ ...backup, access }, "freeze", "", signal);
      let read = 0;
      await backups.check(access, saved.snapshot, (count) => read += count, signal);
      assert.ok(read > 1_000);
      const wrong = { ...access, url: server.url.replace("secret", "guessed") };
      await assert.rejects(backups.open(wrong, true, signal), /restic: .*401/);
    } finally {
      await server.close();
    }
  }));

test("a repository that cannot be opened is named, without its password", () =>
  withBackups(async ({ backups, backup: { access }, folder }) => {
    const open = (change: object) => backups.open({ ...access, ...change }, false, signal);
    assert.equal(await open({}), false);
    await assert.rejects(
      open({ password: "another" }),
      /the password of the repository .* is wrong/,
    );
    await assert.rejects(open({ url: `${folder}/none` }), /there is no backup repository at/);
    await assert.rejects(open({ url: "rest:http://ann:secret@127.0.0.1:1/" }), (error: Error) => {
      assert.doesNotMatch(error.message, /secret/);
      return /restic: .*refused/.test(error.message);
    });
  }));

test("a new leader's step of a backup cancels the step that the old leader began", () =>
  withBackups(async ({ engine, backups, backup, data }) => {
    await Deno.writeTextFile(`${data}/rows`, "1");
    engine.labels = { "io.fleet.backup.before": "dump" };
    let dumps = 0;
    engine.onExec = () => (dumps++, 0);
    const old = assert.rejects(backups.readAhead(backup, signal), { kind: "canceled" });
    await backups.save(backup, "freeze", "", signal);
    await old;
    assert.equal(dumps, 0);
  }));

test("a new leader's backup cancels the old leader's removal of snapshots", () =>
  withBackups(async ({ backups, backup, data }) => {
    await Deno.writeTextFile(`${data}/rows`, "1");
    const tidying = backups.tidy(backup, { keep: {}, prune: true }, signal);
    const old = assert.rejects(tidying, { kind: "canceled" });
    await backups.save(backup, "freeze", "", signal);
    await old;
  }));

test("volumes, folders and files of a task are saved in one freeze, and each comes back", () =>
  withBackups(async ({ engine, volumes, backups, backup, data }) => {
    const outside = await Deno.makeTempDir({ prefix: "fleet-data-" });
    // restic gives these characters a meaning in patterns and tags.
    const [wal, empty, file] = [
      `${outside}/wal [1],*=+&%`,
      `${outside}/empty`,
      `${outside}/acme.json`,
    ];
    try {
      await Deno.mkdir(wal, { mode: 0o750 });
      await Deno.mkdir(empty);
      const files = [`${data}/word`, `${wal}/word`, file];
      const write = (word: string) => Promise.all(files.map((to) => Deno.writeTextFile(to, word)));
      const all = { ...backup, others: [wal, empty, file], slots: { [wal]: ["db.2"] } };
      engine.labels = { "io.fleet.backup.before": "dump" };
      await write("one");
      const parent = await backups.readAhead(all, signal);
      await write("two");
      const { snapshot } = await backups.save(all, "freeze", parent, signal);
      const count = (ending: string) => engine.calls.filter((call) => call.endsWith(ending)).length;
      assert.deepEqual([count("/pause"), count("c1/exec")], [1, 1]);
      await write("three");
      await Deno.writeTextFile(`${empty}/word`, "three");

      const { access } = backup;
      const found = (await backups.snapshots(access, wal, signal))[1]!;
      assert.deepEqual([found.Volume, found.With, found.Slots], [wal, ["db_data", empty, file], [
        "db.2",
      ]]);
      engine.running = false;
      const restore = (...names: string[]) =>
        restoreSnapshot({ volumes, backups }, { access, names, snapshot });
      await restore("db_data", ...all.others);
      assert.deepEqual(files.map((each) => Deno.readTextFileSync(each)), ["two", "two", "two"]);
      assert.deepEqual([...Deno.readDirSync(empty)], []);
      assert.equal((await Deno.stat(wal)).mode! & 0o777, 0o750);
      await assert.rejects(restore("other"), /has no volume other/);
    } finally {
      await Deno.remove(outside, { recursive: true });
    }
  }));

test("keep rules follow a replica through snapshots with and without its companions", () =>
  withBackups(async ({ backups, backup, folder }) => {
    await Deno.mkdir(`${folder}/volumes/wal/_data`, { recursive: true });
    const of = (slot: string, ...others: string[]) => (
      { ...backup, others, slots: { db_data: [slot], wal: [slot] } }
    );
    const save = async (what: typeof backup) =>
      (await backups.save(what, "freeze", "", signal)).snapshot.slice(0, 8);
    const left = async (what: typeof backup) => {
      await backups.tidy(what, { keep: { Last: 1 }, prune: false }, signal);
      const found = await backups.snapshots(backup.access, undefined, signal);
      return [...new Set(found.map(({ ID }) => ID))];
    };
    const sibling = await save(of("db.2", "wal"));
    await save(backup);
    const both = await save(of("db.1", "wal"));
    assert.deepEqual(await left(of("db.1", "wal")), [both, sibling]);
    const alone = await save(of("db.1"));
    assert.deepEqual(await left(of("db.1")), [alone, both, sibling], "wal has no newer snapshot");
  }));

test("a snapshot is removed if a container started while it was taken", () =>
  withBackups(async ({ engine, backups, backup }) => {
    engine.running = false;
    const request = engine.request.bind(engine);
    engine.request = (method, path, call) => {
      engine.running = [...Deno.readDirSync(`${backup.access.url}/snapshots`)].length > 0;
      return request(method, path, call);
    };
    await assert.rejects(backups.save(backup, "unused", "", signal), /started or stopped/);
    assert.deepEqual(await backups.snapshots(backup.access, undefined, signal), []);
  }));

test("a snapshot is removed if a crashing container ran while it was taken", () =>
  withBackups(async ({ engine, backups, backup }) => {
    let starts = 0;
    [engine.running, engine.lastStart] = [false, () => String(starts++)];
    await assert.rejects(backups.save(backup, "unused", "", signal), /started or stopped/);
  }));

test("a failed backup's snapshot that cannot be removed is not offered, and replaces no good one", () =>
  withBackups(async ({ engine, backups, backup: local }) => {
    let [isAppendOnly, stored] = [true, 0];
    const server = serveBackups("ann", "secret", ({ method, url }) => {
      if (!url.includes("/snapshots/")) return;
      if (method === "POST") engine.running = ++stored > 1;
      // An error status would make an old restic retry for a minute.
      if (method === "DELETE" && isAppendOnly) return new Response();
      if (method === "DELETE") stored--;
    });
    await using _ = { [Symbol.asyncDispose]: server.close };
    const backup = { ...local, access: { ...local.access, url: server.url } };
    const offered = async () =>
      (await backups.snapshots(backup.access, undefined, signal)).map(({ ID }) => ID);
    const tidy = () => backups.tidy(backup, { keep: { Last: 1 }, prune: false }, signal);
    engine.running = false;
    await backups.open(backup.access, true, signal);
    const good = (await backups.save(backup, "unused", "", signal)).snapshot.slice(0, 8);
    await assert.rejects(backups.save(backup, "unused", "", signal), /started or stopped/);
    assert.deepEqual(await offered(), [good]);

    isAppendOnly = false;
    await tidy();
    await tidy();
    assert.deepEqual([await offered(), stored], [[good], 1]);
  }));

test("a failed backup names its snapshot if the repository is lost before the removal", () =>
  withBackups(async ({ engine, volumes, folder, backup }) => {
    const faults = new Faults(new ManualClock());
    const { url } = backup.access;
    let id = "";
    engine.running = false;
    const request = engine.request.bind(engine);
    engine.request = (method, path, call) => {
      const [saved] = Deno.readDirSync(`${url}/snapshots`);
      if (saved && !engine.running) {
        [id, engine.running] = [saved.name.slice(0, 8), true];
        Deno.removeSync(`${url}/config`);
      }
      return request(method, path, call);
    };
    await assert.rejects(
      new NodeBackups(engine, volumes, folder, faults).save(backup, "unused", "", signal),
      ({ message }: Error) => new RegExp(`started or stopped.*restic forget ${id}`).test(message),
    );
    assert.deepEqual(faults.listed(), { "backup-unsound": id });
  }));

/** Maps a file's first page into memory, as SQLite and LMDB do. */
function mapped(path: string): { page: Uint8Array } & Disposable {
  const [READ_WRITE, READ_AND_WRITE_PAGES, SHARED, PAGE] = [2, 3, 1, 4096n];
  const libc = Deno.dlopen("libc.so.6", {
    open: { parameters: ["buffer", "i32"], result: "i32" },
    close: { parameters: ["i32"], result: "i32" },
    mmap: { parameters: ["pointer", "usize", "i32", "i32", "i32", "i64"], result: "pointer" },
    munmap: { parameters: ["pointer", "usize"], result: "i32" },
  });
  const { open, close, mmap, munmap } = libc.symbols;
  const file = open(new TextEncoder().encode(`${path}\0`), READ_WRITE);
  const address = mmap(null, PAGE, READ_AND_WRITE_PAGES, SHARED, file, 0n)!;
  close(file);
  return {
    page: new Uint8Array(Deno.UnsafePointerView.getArrayBuffer(address, Number(PAGE))),
    [Symbol.dispose]() {
      munmap(address, PAGE);
      libc.close();
    },
  };
}

test("a backup has the writes to a memory-mapped file, although they leave its time as it is", () =>
  withBackups(async ({ engine, backups, backup, data }) => {
    await Deno.writeFile(`${data}/pages`, new Uint8Array(4096));
    using file = mapped(`${data}/pages`);
    const savedByte = async () => {
      const parent = await backups.readAhead(backup, signal);
      const { snapshot } = await backups.save(backup, "freeze", parent, signal);
      const page: number[] = [];
      const onBytes = (bytes: Uint8Array) => void page.push(...bytes);
      const args = ["dump", "--quiet", snapshot, "/_data/pages"];
      await backups.restic(backup.access).command(args, { signal, onBytes });
      return page[0];
    };
    file.page[0] = 1;
    engine.onPause = () => Promise.resolve(void (file.page[0] = 2));
    assert.equal(await savedByte(), 2);
    engine.onPause = () => Promise.resolve();
    file.page[0] = 3;
    assert.equal(await savedByte(), 3);
  }));

test("a damaged snapshot, which restic leaves out of its list, is a fault", () =>
  withBackups(async ({ engine, volumes, folder, backup: { access } }) => {
    const faults = new Faults(new ManualClock());
    await Deno.writeTextFile(`${access.url}/snapshots/${"a".repeat(64)}`, "damaged".repeat(20));
    const backups = new NodeBackups(engine, volumes, folder, faults);
    assert.deepEqual(await backups.snapshots(access, undefined, signal), []);
    assert.deepEqual(faults.listed(), { "backup-unread": "aaaaaaaa" });
  }));
