/**
 * The names of the logs and journals that databases recycle. Such a file can be far larger than its
 * database, and vanishes or shrinks once its writes are in the database's other files.
 */
import { namePattern } from "../disks/adapters/work_folder_names.ts";

const digits = (count: number): string => "[0-9]".repeat(count);

/** Patterns of base names, as a shell reads them. */
const LOG_PATTERNS: readonly string[] = [
  // SQLite
  "*-wal",
  "*-shm",
  "*-journal",
  // PostgreSQL's segments in pg_wal, and the files of its large sorts
  "[0-9A-F]".repeat(24),
  "pgsql_tmp*",
  // MariaDB and MySQL
  "ib_logfile[0-9]*",
  "#ib_redo[0-9]*",
  "ibtmp1",
  `undo${digits(3)}`,
  `undo_${digits(3)}`,
  `aria_log.${digits(8)}`,
  `*-bin.${digits(6)}`,
  `binlog.${digits(6)}`,
  // Redis from version 7 on, and before
  "*.incr.aof",
  "*.base.aof",
  "appendonly.aof",
  // MongoDB
  `WiredTigerLog.${digits(10)}`,
  `WiredTigerPreplog.${digits(10)}`,
  // LevelDB and RocksDB
  `${digits(6)}.log`,
];

const LOG_NAME = namePattern(LOG_PATTERNS);

export const isLogFile = (name: string): boolean => LOG_NAME.test(name);

/** Redis replaces these files when it rewrites its log, so their creation times prove nothing. */
export const isRewrittenFile = (name: string): boolean =>
  name === "appendonly.aof" || name === "dump.rdb";

/** Redis replaces all files in this folder at once, and keeps the folder. */
export const isRewrittenFolder = (name: string): boolean => name === "appendonlydir";
