/** Undoes an unfinished transaction with its `-journal` file (sqlite.org/fileformat2.html, 3). */
import type { Buffer } from "node:buffer";
import { advanced } from "../host/progress.ts";
import { isPageSize, type LockedFile } from "./locked_file.ts";

/** SQLite writes it just before the first change of the database, and removes it at the commit. */
const MAGIC = "d9d505f920a163d7";
const HEADER = {
  bytes: 28,
  records: 8,
  nonce: 12,
  oldPages: 16,
  sectorSize: 20,
  pageSize: 24,
} as const;
const MIN_SECTOR_BYTES = 32;
/** A record is the number of a page, its old bytes and a checksum. */
const NUMBER_BYTES = 4;
const CHECKSUM_STEP = 200;

async function headerAt(journal: LockedFile, position: number): Promise<Buffer | undefined> {
  const header = await journal.read(position, HEADER.bytes);
  const isValid = header.length === HEADER.bytes && header.toString("hex").startsWith(MAGIC);
  return isValid ? header : undefined;
}

/** Whether the journal's transaction may have changed the database, and has not ended. */
export const isUnfinished = async (journal: LockedFile): Promise<boolean> =>
  await headerAt(journal, 0) !== undefined;

function checksumOf(page: Buffer, nonce: number): number {
  let sum = nonce;
  for (let at = page.length - CHECKSUM_STEP; at > 0; at -= CHECKSUM_STEP) sum += page[at]!;
  return sum >>> 0;
}

/** The saved pages, up to the first torn one. Each run of records has a header in its own sector. */
async function* oldPagesOf(
  journal: LockedFile,
  sectorSize: number,
  pageSize: number,
): AsyncGenerator<{ number: number; page: Buffer }> {
  const recordBytes = pageSize + 2 * NUMBER_BYTES;
  let position = 0;
  for (let header; (header = await headerAt(journal, position));) {
    position += sectorSize;
    for (let left = header.readUInt32BE(HEADER.records); left > 0; left--) {
      const record = await journal.read(position, recordBytes);
      if (record.length < recordBytes || record.readUInt32BE(0) === 0) return;
      const page = record.subarray(NUMBER_BYTES, -NUMBER_BYTES);
      const checksum = record.readUInt32BE(recordBytes - NUMBER_BYTES);
      if (checksum !== checksumOf(page, header.readUInt32BE(HEADER.nonce))) return;
      yield { number: record.readUInt32BE(0), page };
      position += recordBytes;
    }
    position = Math.ceil(position / sectorSize) * sectorSize;
  }
}

/** Whether the first saved page has another checksum than SQLite's. */
export async function hasUnsoundPage(journal: LockedFile): Promise<boolean> {
  const header = await headerAt(journal, 0);
  if (!header || header.readUInt32BE(HEADER.records) === 0) return false;
  const pageSize = header.readUInt32BE(HEADER.pageSize);
  if (!isPageSize(pageSize)) return true;
  const pages = oldPagesOf(journal, header.readUInt32BE(HEADER.sectorSize), pageSize);
  return (await pages.next()).done === true;
}

/** The caller holds the exclusive lock. The journal stays as it is, so a repeat does no harm. */
export async function rollBack(
  database: LockedFile,
  journal: LockedFile,
  signal: AbortSignal,
): Promise<void> {
  const header = await headerAt(journal, 0);
  if (!header) return;
  const sectorSize = header.readUInt32BE(HEADER.sectorSize);
  const pageSize = header.readUInt32BE(HEADER.pageSize);
  const oldPages = header.readUInt32BE(HEADER.oldPages);
  if (!isPageSize(pageSize) || sectorSize < MIN_SECTOR_BYTES) return;
  for await (const { number, page } of oldPagesOf(journal, sectorSize, pageSize)) {
    if (number <= oldPages) await database.putPage(number, page, signal);
    advanced();
  }
  const oldBytes = oldPages * pageSize;
  if ((await database.stat()).size !== oldBytes) await database.handle.truncate(oldBytes);
}
