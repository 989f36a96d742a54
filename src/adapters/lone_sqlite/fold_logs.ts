/** Makes a database file whole by itself, and obeys the locks of the connections that have it open. */
import { type ByteRange, DATABASE_LOCK, type LockedFile, RESERVED_LOCK } from "./locked_file.ts";
import { hasUnsoundPage, isUnfinished, rollBack } from "./rollback_journal.ts";
import { applyCommits, hasUnsoundFrame, readCommits } from "./write_ahead_log.ts";
import { fileKind } from "../host/file_kind.ts";

/** The files beside a database, by the endings of their names. */
export type Logs = Readonly<Partial<Record<"-wal" | "-shm" | "-journal", LockedFile>>>;

/** Offsets in the `-shm` file (sqlite.org/walformat.html). It begins with two equal headers. */
const INDEX = {
  bytes: 120,
  headerBytes: 48,
  isReady: 12,
  frames: 16,
  doneFrames: 96,
  readMarks: 100,
} as const;
const READERS = 5;
/** The locks of a checkpoint and of a recovery. */
const CHECKPOINT_LOCK: ByteRange = { start: 121, length: 2 };
const readerLock = (reader: number): ByteRange => ({ start: 123 + reader, length: 1 });
/** Every connection that uses the index shares this lock. */
const CONNECTED_LOCK: ByteRange = { start: 128, length: 1 };

/** Some ciphers take their checksums of the plain text. Only the app can read such a log. */
async function hasForeignChecksums({ "-journal": journal, "-wal": log }: Logs): Promise<boolean> {
  if (journal && await hasUnsoundPage(journal)) return true;
  return !!log && await hasUnsoundFrame(log);
}

/** Whether the logs prove that a file without a header is SQLite's, and have something for it. */
export async function provesSqlite(logs: Logs): Promise<boolean> {
  if (await hasForeignChecksums(logs)) return false;
  const { "-journal": journal, "-wal": log } = logs;
  if (journal && await isUnfinished(journal)) return true;
  return !!log && await readCommits(log) !== undefined;
}

/** Does what SQLite does when it opens a database after a crash. No connection may be at work. */
export async function recover(
  database: LockedFile,
  logs: Logs,
  signal: AbortSignal,
): Promise<void> {
  const { "-journal": journal, "-wal": log } = logs;
  if (journal) await rollBack(database, journal, signal);
  const commits = log && await readCommits(log);
  if (commits) await applyCommits({ database, log }, commits, 0, signal);
}

/**
 * Folds the logs of frozen programs into their database. The locks stay until the files are closed.
 * @returns false if a transaction is in the way, so that the programs must run a little longer
 */
export async function tryFold(
  database: LockedFile,
  logs: Logs,
  signal: AbortSignal,
): Promise<boolean> {
  const { "-journal": journal, "-wal": log, "-shm": index } = logs;
  const isUnused = database.tryLock(DATABASE_LOCK, "exclusive");
  const isShared = !isUnused && database.tryLock(DATABASE_LOCK, "shared");
  if (!isUnused && journal && await isUnfinished(journal)) {
    // A living writer changes the file only once it has it alone.
    return isShared && !database.tryLock(RESERVED_LOCK, "shared");
  }
  if (isShared && log) return !!index && await tryCheckpoint({ database, log, index }, signal);
  if (isShared) return true;
  const { isSqlite } = await fileKind(database.path);
  if (!isSqlite && await hasForeignChecksums(logs)) return false;
  // A connection that has the database alone reads only the newest state.
  await recover(database, logs, signal);
  return true;
}

/** Takes the steps of SQLite's passive checkpoint, but records none of them in the index. */
async function tryCheckpoint(
  files: { readonly database: LockedFile; readonly log: LockedFile; readonly index: LockedFile },
  signal: AbortSignal,
): Promise<boolean> {
  const { log, index } = files;
  // An index without a connection is left over, and the database's users have another one.
  if (index.tryLock(CONNECTED_LOCK, "exclusive")) return await readCommits(log) === undefined;
  if (!index.tryLock(CONNECTED_LOCK, "shared")) return false;
  if (!index.tryLock(CHECKPOINT_LOCK, "exclusive")) return false;

  const state = await index.read(0, INDEX.bytes);
  const copy = state.subarray(INDEX.headerBytes, INDEX.doneFrames);
  if (state.length < INDEX.bytes || !state[INDEX.isReady]) return false;
  if (!copy.equals(state.subarray(0, INDEX.headerBytes))) return false;
  const frames = state.readUInt32LE(INDEX.frames);
  const doneFrames = state.readUInt32LE(INDEX.doneFrames);
  if (frames <= doneFrames) return true;

  // A reader of an older state takes its other pages from the database, so they must stay.
  for (let reader = 0; reader < READERS; reader++) {
    const isBehind = reader === 0 || state.readUInt32LE(INDEX.readMarks + 4 * reader) < frames;
    if (isBehind && !index.tryLock(readerLock(reader), "exclusive")) return false;
  }
  const commits = await readCommits(log, frames);
  if (commits?.pages.length !== frames) return false;
  await applyCommits(files, commits, doneFrames, signal);
  return true;
}
