import assert from "node:assert/strict";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { gzipSync } from "node:zlib";
import { readSqlite } from "./read_sqlite.ts";
import { surveyData } from "./survey_data.ts";

const ORDERS = `CREATE TABLE orders (note text);
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 500)
INSERT INTO orders SELECT hex(randomblob(100)) FROM n`;

function restoredFolder() {
  const folder = Deno.makeTempDirSync();
  const deep = {
    backupMs: Date.now(),
    readSqlite: (path: string) => Promise.resolve(readSqlite(path)),
  };
  return {
    folder,
    write(path: string, content: Uint8Array | string, ageDays = 0): void {
      const file = `${folder}/${path}`;
      Deno.mkdirSync(dirname(file), { recursive: true });
      Deno.writeFileSync(
        file,
        typeof content === "string" ? new TextEncoder().encode(content) : content,
      );
      const time = new Date(Date.now() - ageDays * 86_400_000);
      Deno.utimeSync(file, time, time);
    },
    database(path: string, sql: string): void {
      const database = new DatabaseSync(`${folder}/${path}`);
      database.exec(sql);
      database.close();
    },
    survey: (path = folder) =>
      surveyData({ name: "data", folder: path }, deep, new AbortController().signal),
    [Symbol.dispose]: () => Deno.removeSync(folder, { recursive: true }),
  };
}

Deno.test("a survey tells filled, empty, overwritten and cut SQLite files apart", async () => {
  using data = restoredFolder();
  for (const name of ["filled.db", "overwritten.db", "cut.db"]) data.database(name, ORDERS);
  data.database("empty.sqlite3", "CREATE TABLE orders (note text)");
  data.write("Thumbs.db", "no database");
  data.write(
    "overwritten.db",
    Deno.readFileSync(`${data.folder}/filled.db`).fill(7, 40_960, 45_056),
  );
  Deno.truncateSync(`${data.folder}/cut.db`, 20_480);
  const { sqliteFiles } = await data.survey();
  assert.deepEqual(sqliteFiles.map(({ path, state }) => `${path} ${state}`).sort(), [
    "cut.db damaged",
    "empty.sqlite3 empty",
    "filled.db filled",
    "overwritten.db damaged",
  ]);
});

Deno.test("rows that are only in SQLite's log count, also for a file with any name", async () => {
  using data = restoredFolder();
  const live = new DatabaseSync(`${data.folder}/live`);
  live.exec(`PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0; ${ORDERS}`);
  for (const ending of ["", "-wal"]) {
    Deno.copyFileSync(`${data.folder}/live${ending}`, `${data.folder}/saved${ending}`);
  }
  live.close();
  const { sqliteFiles } = await data.survey(`${data.folder}/saved`);
  assert.deepEqual(sqliteFiles, [{ path: "", state: "filled" }]);
});

Deno.test("only the newest recent dump of each folder counts", async () => {
  using data = restoredFolder();
  data.write("mended/monday.sql", "", 2);
  data.write("mended/tuesday.sql", "COPY orders", 1);
  data.write("packed/monday.sql.gz", gzipSync("COPY orders FROM stdin; 1 2 3 4 5 6 7 8 9"), 2);
  data.write("packed/tuesday.sql.gz", gzipSync(""), 1);
  data.write("forgotten/old.sql", "", 30);
  data.write("www/plugins/shop/uninstall.sql", "");
  const { dumps } = await data.survey();
  assert.deepEqual(dumps.toSorted((a, b) => a.path < b.path ? -1 : 1), [
    { path: "mended/tuesday.sql", isEmpty: false },
    { path: "packed/tuesday.sql.gz", isEmpty: true },
  ]);
});

Deno.test("a survey finds the folders of servers, and no content in empty files", async () => {
  using data = restoredFolder();
  data.write("18/docker/global/pg_control", "");
  data.write("ibdata1", "");
  const { servers, hasContent } = await data.survey();
  assert.deepEqual(servers, [
    { kind: "MariaDB", path: "." },
    { kind: "PostgreSQL", path: "18/docker" },
  ]);
  assert.equal(hasContent, false);
});

Deno.test("a survey tells a mounted file from a folder", async () => {
  using data = restoredFolder();
  data.write("settings.json", "{}");
  assert.equal((await data.survey(`${data.folder}/settings.json`)).isFile, true);
  assert.equal((await data.survey()).isFile, false);
});
