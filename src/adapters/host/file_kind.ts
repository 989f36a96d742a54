/** The start of an SQLite file, with the offset and the value that mean a write-ahead log. */
const SQLITE = { start: "SQLite format 3\0", offset: 18, withLog: 2 };
const BOLT = { offset: 16, magic: 0xED0CDAED };

/** SQLite's pages are a multiple of this size. */
const MIN_PAGE_BYTES = 512;
/** An encrypted SQLite file begins with a salt. Fewer different bytes in it are all but impossible. */
const SALT = { bytes: 16, distinct: 10 };

interface FileKind {
  readonly isDatabase: boolean;
  readonly isSqlite: boolean;
  /** Whether the newest writes are in a log beside the file. */
  readonly hasLog: boolean;
  /** Whether it could be an encrypted SQLite file. Only a log beside it can prove that. */
  readonly looksEncrypted: boolean;
}

function looksRandom(salt: Uint8Array): boolean {
  const isText = salt.every((byte) => byte >= 0x20 && byte < 0x7f);
  return !isText && new Set(salt).size >= SALT.distinct;
}

/** Whether a file is one of SQLite or Bolt. */
export async function fileKind(
  path: string,
): Promise<FileKind> {
  using file = await Deno.open(path);
  const head = new Uint8Array(BOLT.offset + 4);
  await file.read(head);
  const isSqlite = String.fromCharCode(...head).startsWith(SQLITE.start);
  const isBolt = new DataView(head.buffer).getUint32(BOLT.offset, true) === BOLT.magic;
  const hasLog = isSqlite && head[SQLITE.offset] === SQLITE.withLog;
  const isDatabase = isSqlite || isBolt;
  const looksEncrypted = !isDatabase && looksRandom(head.subarray(0, SALT.bytes)) &&
    (await file.stat()).size % MIN_PAGE_BYTES === 0;
  return { isDatabase, isSqlite, hasLog, looksEncrypted };
}
