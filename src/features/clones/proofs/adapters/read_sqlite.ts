/** Reads a whole SQLite file. This blocks for a long time, so it runs in a child process. */
import { DatabaseSync } from "node:sqlite";
import { messageOf } from "@/src/base/errors.ts";
import type { SqliteReport } from "../proof_calls.model.ts";

/** SQLITE_CORRUPT and SQLITE_NOTADB. An extended code has them in its lowest byte. */
const DAMAGE_CODES = [11, 26];
/** Flaws of the file's structure follow this heading. Other findings are about an app's own rules. */
const STRUCTURE_HEADING = "*** in database main ***";
/** A page that is lost for reuse harms no row. */
const UNUSED_PAGE = /never used/;

export function readSqlite(path: string): SqliteReport {
  let database: DatabaseSync | undefined;
  try {
    // A rollback of a crafted journal can delete other files, and only a writer rolls back.
    database = new DatabaseSync(path, { readOnly: true });
    database.exec("PRAGMA trusted_schema = OFF; PRAGMA cell_size_check = ON");
    const flaw = firstFlaw(database);
    if (flaw !== undefined) return { state: "damaged", why: flaw };
    return { state: hasRows(database) ? "filled" : "empty" };
  } catch (error) {
    const { errcode = 0 } = error as { errcode?: number };
    const isDamage = DAMAGE_CODES.includes(errcode & 0xff);
    return { state: isDamage ? "damaged" : "unread", why: messageOf(error) };
  } finally {
    database?.close();
  }
}

function firstFlaw(database: DatabaseSync): string | undefined {
  return database.prepare("PRAGMA quick_check").all()
    .map((row) => String(row.quick_check))
    .filter((finding) => finding.startsWith(STRUCTURE_HEADING))
    .flatMap((finding) => finding.split("\n").slice(1))
    .find((line) => !UNUSED_PAGE.test(line));
}

function hasRows(database: DatabaseSync): boolean {
  // A virtual table has no root page, and may need a module of the app.
  const tables = database.prepare(
    "SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage > 0 AND name NOT GLOB 'sqlite_*'",
  ).all();
  return tables.some(({ name }) => {
    const quoted = `"${String(name).replaceAll('"', '""')}"`;
    return database.prepare(`SELECT 1 FROM ${quoted} LIMIT 1`).get() !== undefined;
  });
}
