/** Folds the logs of the real `sqlite3`, and reads a copy of the database file alone. */
import assert from "node:assert/strict";
import { needing } from "@/tests/support/needs.ts";
import { readLines } from "../../base/lines.ts";
import { must } from "../lab_hosts/process.ts";
import { tryFold } from "./fold_logs.ts";
import { LockedFile } from "./locked_file.ts";
import { isSqliteFile } from "./lone_mounts.ts";
import { fileURLToPath } from "node:url";

const { test } = needing("sqlite3");
const { signal } = new AbortController();
const insert = (rows: number): string =>
  `insert into notes select randomblob(900) from generate_series(1, ${rows});`;
const CHECK = "pragma integrity_check; select count(*) from notes;";

/** The start of a command line that opens a database. */
type Shell = readonly [program: string, ...args: string[]];
const ENCRYPTING: Shell = [
  "sqlcipher",
  "-init",
  fileURLToPath(import.meta.resolve("./testdata/key.sql")),
];

async function newDatabase(pragmas: string, shell: Shell = ["sqlite3"]) {
  const [program, ...args] = shell;
  const stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const path = `${folder}/app.db`;
  await must([...shell, path, `${pragmas}; create table notes (text)`]);
  return {
    path,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
    connect() {
      const options: Deno.CommandOptions = {
        args: [...args, path],
        stdin: "piped",
        stdout: "piped",
      };
      const child = new Deno.Command(program, options).spawn();
      const input = child.stdin.getWriter();
      const lines = readLines(child.stdout, { maxChars: 1_000, tooLong: "cut" });
      let killed: Promise<unknown> | undefined;
      const kill = () => {
        if (!killed) child.kill("SIGKILL");
        return killed ??= Promise.all([child.status, input.abort(), lines.return(undefined)]);
      };
      stack.defer(async () => void await kill());
      const run = async (sql: string): Promise<string> => {
        await input.write(new TextEncoder().encode(`${sql}\n.print end\n`));
        const output = [];
        for (let line; (line = (await lines.next()).value) !== "end";) output.push(line);
        return output.join(" ");
      };
      return { run, kill };
    },
    async fold(): Promise<boolean> {
      await using files = new AsyncDisposableStack();
      const logs: Record<string, LockedFile> = {};
      for (const ending of ["-wal", "-shm", "-journal"]) {
        const log = await LockedFile.open(path + ending).catch(() => undefined);
        if (log) logs[ending] = files.use(log);
      }
      return await tryFold(files.use(await LockedFile.open(path)), logs, signal);
    },
    async fileAlone(): Promise<string> {
      await Deno.copyFile(path, `${folder}/copy.db`);
      return (await must([...shell, `${folder}/copy.db`, CHECK])).trim().replace("\n", " ");
    },
  };
}

for (const locking of ["normal", "exclusive"]) {
  test(`the file gets all commits and no more, and its program goes on (${locking} locks)`, async () => {
    await using database = await newDatabase("pragma journal_mode=wal");
    const app = database.connect();
    await app.run(`pragma locking_mode=${locking}; pragma cache_size=5; ${insert(100)}`);
    assert.equal(await database.fileAlone(), "ok 0");
    await app.run(`begin; ${insert(500)}`);
    assert.ok(await database.fold());
    assert.equal(await database.fileAlone(), "ok 100");

    // The log begins anew over its older frames, and the database shrinks.
    await app.run("commit; pragma wal_checkpoint; delete from notes where rowid > 7; vacuum;");
    assert.ok(await database.fold());
    assert.equal(await database.fileAlone(), "ok 7");
    await Deno.utime(database.path, 1, 1);
    assert.ok(await database.fold());
    assert.equal(Number((await Deno.stat(database.path)).mtime), 1_000);
    assert.equal(await app.run(insert(3) + CHECK), "ok 10");
  });
}

test("a reader of an older state keeps it", async () => {
  await using database = await newDatabase("pragma journal_mode=wal");
  const app = database.connect();
  const reader = database.connect();
  for (const rows of [0, 50]) {
    await reader.run("begin; select count(*) from notes;");
    await app.run(insert(50));
    assert.equal(await database.fold(), false);
    assert.equal(await reader.run(`pragma shrink_memory; ${CHECK} commit;`), `ok ${rows}`);
  }
  assert.ok(await database.fold());
  assert.equal(await database.fileAlone(), "ok 100");
});

test("the log of a killed program counts up to its last whole commit", async () => {
  await using database = await newDatabase("pragma page_size=65536; pragma journal_mode=wal");
  const app = database.connect();
  await app.run(insert(100) + insert(100));
  await app.kill();
  using log = await Deno.open(`${database.path}-wal`, { write: true });
  await log.seek(-20, Deno.SeekMode.End);
  await log.write(new TextEncoder().encode("a torn write"));
  assert.ok(await database.fold());
  assert.equal(await database.fileAlone(), "ok 100");
});

for (const synchronous of ["full", "off"]) {
  test(`a half-written transaction is awaited, and undone after a kill (synchronous=${synchronous})`, async () => {
    await using database = await newDatabase("pragma journal_mode=delete");
    const app = database.connect();
    await app.run(`pragma synchronous=${synchronous}; ${insert(300)}`);
    const committed = await Deno.readFile(database.path);
    await app.run("begin; delete from notes where rowid = 1;");
    assert.ok(await database.fold());
    await app.run(`pragma cache_size=5; update notes set text = randomblob(900); ${insert(300)}`);
    assert.equal(await database.fold(), false);
    await app.kill();
    assert.notDeepEqual(await Deno.readFile(database.path), committed);
    assert.ok(await database.fold());
    assert.deepEqual(await Deno.readFile(database.path), committed);
  });
}

const withCipher = needing("sqlcipher");
const insertRows = (rows: number): string =>
  `with recursive n(i) as (select 1 union all select i + 1 from n limit ${rows})
    insert into notes select randomblob(900) from n;`;

for (const mode of ["wal", "delete"]) {
  withCipher.test(`an encrypted file is recognised, and gets its commits (${mode})`, async () => {
    await using database = await newDatabase(`pragma journal_mode=${mode}`, ENCRYPTING);
    assert.ok(await isSqliteFile(database.path));
    const app = database.connect();
    await app.run(`pragma cache_size=5; ${insertRows(100)} begin; ${insertRows(500)}`);
    await app.kill();
    assert.ok(await database.fold());
    assert.equal(await database.fileAlone(), "ok 100");
  });
}

withCipher.test("a journal with another cipher's checksums leaves the file as it is", async () => {
  await using database = await newDatabase("pragma journal_mode=delete", ENCRYPTING);
  const app = database.connect();
  await app.run(`pragma cache_size=5; begin; ${insertRows(500)}`);
  await app.kill();
  const journal = await Deno.readFile(`${database.path}-journal`);
  // Every checksum starts from this number in the header.
  journal[12]! ^= 1;
  await Deno.writeFile(`${database.path}-journal`, journal);
  const before = await Deno.readFile(database.path);
  assert.equal(await database.fold(), false);
  assert.deepEqual(await Deno.readFile(database.path), before);
});

Deno.test("text, a disk image and a program are no encrypted databases", async () => {
  const path = await Deno.makeTempFile();
  for (const start of ["the quick brown fox jumps", "", "\x7fELF\x02\x01\x01"]) {
    await Deno.writeTextFile(path, start.padEnd(4096, "\0"));
    assert.equal(await isSqliteFile(path), false, start);
  }
  await Deno.remove(path);
});
