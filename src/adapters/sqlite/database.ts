import { dirname } from "node:path";
import { DatabaseSync, type StatementSync } from "node:sqlite";
import { type Compilable, Kysely } from "kysely";
import { FleetError } from "../../base/errors.ts";
import { syncDirectory } from "../host/replace_file.ts";
import { nodeSqliteDialect } from "./dialect.ts";
import type { FileFormat } from "./schema.ts";
import { damaged, guarded, untrusted } from "./sqlite_error.ts";
import { isNoSpace, withReserve } from "../host/disk_reserve.ts";
import { damagedPath } from "../host/damaged_file.ts";

/** Suffixes of the files that can belong to a SQLite database. */
const SUFFIXES = ["", "-wal", "-shm", "-journal"] as const;
/** On a full disk, a write-ahead log of this size is emptied and used again, and grows no more. */
const REUSED_WAL_BYTES = 1024 * 1024;

/**
 * An open SQLite file that only this process uses. Kysely builds and types the queries; frequent
 * queries are compiled once ({@link prepare}).
 */
export class Database<S> {
  readonly kysely: Kysely<S>;
  readonly raw: DatabaseSync;
  readonly #path: string;

  private constructor(path: string, raw: DatabaseSync) {
    this.#path = path;
    this.raw = raw;
    this.kysely = new Kysely<S>({ dialect: nodeSqliteDialect(raw) });
  }

  /**
   * Creates the database under a temporary name and then renames it, so that a crash leaves no
   * incomplete file at `path`. `fill` can write the first rows.
   * @throws FleetError conflict when the file exists, unavailable (disk full)
   */
  static create<S>(path: string, format: FileFormat, fill: (database: Database<S>) => void): void {
    if (sizeOf(path) !== undefined) {
      throw new FleetError("conflict", `${path} exists already: this node has a ${format.what}`);
    }
    const fresh = `${path}.new`;
    removeDatabase(fresh);
    // Remove an old write-ahead log, which SQLite would apply to the new database.
    removeDatabase(path);
    guarded(fresh, () => {
      const raw = new DatabaseSync(fresh);
      try {
        raw.exec(`PRAGMA synchronous=FULL; PRAGMA application_id=${format.applicationId}`);
        const database = new Database<S>(fresh, raw);
        database.#migrate(format);
        fill(database);
      } finally {
        raw.close();
      }
      Deno.chmodSync(fresh, 0o600);
      Deno.renameSync(fresh, path);
      syncDirectory(dirname(path));
    });
  }

  /**
   * Opens an existing file, checks it and updates its schema. From then on, each commit is on disk
   * by the time it returns, and no other process can open the file.
   * @throws FleetError corrupt (missing, empty, damaged, another kind of file, or from a newer
   * version of fleet), conflict (in use), unavailable (disk full)
   */
  static open<S>(path: string, format: FileFormat): Database<S> {
    const size = sizeOf(path);
    if (size === undefined) throw untrusted(path, "is missing");
    // SQLite would treat an empty file as a new database.
    if (size === 0) throw untrusted(path, "is empty");
    return guardedWrite(path, () => {
      const raw = new DatabaseSync(path);
      try {
        // Set exclusive mode before WAL mode, so that SQLite needs no shared-memory file. Creating
        // that file would fail on a full disk.
        raw.exec(
          "PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL",
        );
        const database = new Database<S>(path, raw);
        const id = database.#pragma("application_id");
        if (id !== format.applicationId) {
          throw untrusted(path, `is not a ${format.what} of fleet`);
        }
        database.#migrate(format);
        const check = database.#pragma("quick_check(1)");
        if (check !== "ok") throw damaged(path, String(check));
        return database;
      } catch (error) {
        raw.close();
        throw error;
      }
    });
  }

  #pragma(name: string): unknown {
    return Object.values(this.raw.prepare(`PRAGMA ${name}`).get() ?? {})[0];
  }

  #migrate({ migrations, what }: FileFormat): void {
    const version = Number(this.#pragma("user_version"));
    if (version > migrations.length) {
      throw new FleetError(
        "corrupt",
        `${this.#path} is a ${what} of format ${version}, this fleet knows formats up to ${migrations.length}: run the version of fleet that wrote it, or a newer one`,
      );
    }
    for (const [i, migration] of migrations.entries()) {
      if (i < version) continue;
      this.transaction(() => {
        for (const step of migration(this.kysely.schema)) this.raw.exec(step.compile().sql);
        this.raw.exec(`PRAGMA user_version=${i + 1}`);
      });
    }
  }

  /**
   * Compiles a query into a prepared statement. The values in `query` are only placeholders: pass
   * the real values, in the same order, when running the statement.
   */
  prepare(query: Compilable): StatementSync {
    return this.raw.prepare(query.compile().sql);
  }

  /**
   * Calls `run` in a transaction, which is on disk when this method returns. If `run` throws, the
   * database stays unchanged. On a full disk, `run` is called again after room was made.
   * @throws FleetError as {@link guarded}
   */
  transaction<T>(run: () => T): T {
    return guardedWrite(this.#path, () => {
      try {
        return this.#commit(run);
      } catch (error) {
        if (!isNoSpace(error) || (sizeOf(`${this.#path}-wal`) ?? 0) < REUSED_WAL_BYTES) throw error;
        this.raw.exec("PRAGMA wal_checkpoint(RESTART)");
        return this.#commit(run);
      }
    });
  }

  #commit<T>(run: () => T): T {
    this.raw.exec("BEGIN IMMEDIATE");
    try {
      const result = run();
      this.raw.exec("COMMIT");
      return result;
    } catch (error) {
      // On a full disk, SQLite may have rolled back already.
      if (this.raw.isTransaction) this.raw.exec("ROLLBACK");
      throw error;
    }
  }

  /** @throws FleetError as {@link guarded} */
  read<T>(run: () => T): T {
    return guarded(this.#path, run);
  }

  close(): void {
    this.raw.close();
  }
}

const guardedWrite = <T>(path: string, write: () => T): T =>
  guarded(path, () => withReserve(dirname(path), write));

/** Renames a database with all its files, in place of an earlier damaged one. */
export function setDatabaseAside(path: string): void {
  removeDatabase(damagedPath(path));
  for (const suffix of SUFFIXES) {
    if (sizeOf(path + suffix) === undefined) continue;
    Deno.renameSync(path + suffix, damagedPath(path) + suffix);
  }
}

/** Removes a database with all its files. Missing files are ignored. */
export function removeDatabase(path: string): void {
  for (const suffix of SUFFIXES) removeIfThere(path + suffix);
}

function removeIfThere(path: string): void {
  try {
    Deno.removeSync(path);
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
}

function sizeOf(path: string): number | undefined {
  try {
    return Deno.statSync(path).size;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}
