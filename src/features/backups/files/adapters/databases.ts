/** Recognizes the files of databases, and the files that programs have open for writing. */
import { fileKind } from "@/src/adapters/host/file_kind.ts";
import { textPath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import type { OpenFolder } from "@/src/features/volumes/disks/adapters/open_folder.ts";
import { SQLITE_ENDINGS } from "../backup_files.model.ts";

/**
 * A folder with all files of one row belongs to a database as a whole: PostgreSQL, MySQL, MariaDB,
 * MongoDB, LevelDB and RocksDB, InfluxDB, and the log of Redis.
 */
const FOLDER_MARKS = [
  ["PG_VERSION"],
  ["ibdata1"],
  ["WiredTiger"],
  ["CURRENT", "LOCK"],
  ["influxd.bolt"],
  ["appendonly.aof.manifest"],
];
/** The files of Redis and LMDB often lie beside those of others. */
const SINGLE_FILES = ["dump.rdb", "appendonly.aof", "data.mdb"];
/** The owner's write bit, which a link in `/proc/PID/fd` has if the file is open for writing. */
const WRITABLE = 0o200;

export const isDatabaseFolder = (folder: OpenFolder | undefined): boolean =>
  FOLDER_MARKS.some((names) => names.every((name) => folder?.factsOf(name)?.type === "file"));

/** Whether a file in a database's folder has settings and no data, such as `pg_hba.conf`. */
export const isSettingsFile = (name: string): boolean => /\.(conf|cnf|pem|crt|key)$/.test(name);

/** `app.db` for `app.db-wal`. The name of a file that is no log of SQLite stays as it is. */
export function withoutLogEnding(name: string): string {
  const ending = SQLITE_ENDINGS.find((ending) => name.endsWith(ending) && name !== ending);
  return ending ? name.slice(0, -ending.length) : name;
}

/** Whether the entry is a database in one file, such as SQLite's, or a log beside such a file. */
export async function isDatabaseFile(
  folder: OpenFolder | undefined,
  name: string,
): Promise<boolean> {
  if (SINGLE_FILES.includes(name)) return true;
  const main = withoutLogEnding(name);
  if (folder?.factsOf(main)?.type !== "file") return false;
  using file = folder.openFile(main);
  return (await fileKind(file.handle)).isDatabase;
}

/** Returns no names if the folder is gone, because a process can end at any time. */
const namesIn = (folder: string): Promise<string[]> =>
  Array.fromAsync(Deno.readDir(folder), ({ name }) => name).catch(() => []);

/** The files that this node's processes had open for writing at one moment. */
export class OpenForWriting {
  /** Paths in `/proc`, by the base name of the file. */
  readonly #byName = new Map<string, string[]>();

  static async scan(): Promise<OpenForWriting> {
    const found = new OpenForWriting();
    for (const pid of (await namesIn("/proc")).filter((name) => /^\d+$/.test(name))) {
      const descriptors = await namesIn(`/proc/${pid}/fd`);
      await Promise.all(descriptors.map((fd) => found.#add(`/proc/${pid}/fd/${fd}`)));
    }
    return found;
  }

  async #add(link: string): Promise<void> {
    const path = await Deno.readLink(link).catch(() => "");
    if (!path.startsWith("/")) return;
    const info = await Deno.lstat(link).catch(() => undefined);
    if (((info?.mode ?? 0) & WRITABLE) === 0) return;
    const name = path.slice(path.lastIndexOf("/") + 1);
    if (!this.#byName.has(name)) this.#byName.set(name, []);
    this.#byName.get(name)!.push(link);
  }

  /** Only files with the same name are examined, because others can be on a mount that hangs. */
  async has(folder: OpenFolder, name: string): Promise<boolean> {
    const links = this.#byName.get(textPath(name)) ?? [];
    if (links.length === 0 || folder.factsOf(name)?.type !== "file") return false;
    using file = folder.openFile(name);
    const { dev, ino } = await Deno.stat(file.handle);
    for (const link of links) {
      const info = await Deno.stat(link).catch(() => undefined);
      if (info?.dev === dev && info.ino === ino) return true;
    }
    return false;
  }
}
