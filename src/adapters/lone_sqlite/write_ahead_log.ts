/** Copies the committed pages of a `-wal` file into its database (sqlite.org/fileformat2.html, 4). */
import { Buffer } from "node:buffer";
import { advanced } from "../host/progress.ts";
import { isPageSize, type LockedFile } from "./locked_file.ts";

/** Its lowest bit is set if the checksums read big-endian words. */
const MAGIC = 0x377f0682;
const HEADER = { bytes: 32, pageSize: 8, salt: 16, checksum: 24 } as const;
const FRAME = { bytes: 24, page: 0, pagesAfterCommit: 4, salt: 8, checksum: 16 } as const;
const FRAMES_PER_READ = 256;

type Checksum = readonly [number, number];

/** The whole transactions of a log. Frames count from 1. */
export interface Commits {
  readonly pageSize: number;
  /** The number of the page in each frame. */
  readonly pages: readonly number[];
  /** The size of the database after the last commit. */
  readonly databasePages: number;
}

function addChecksum(before: Checksum, bytes: Buffer, isBigEndian: boolean): Checksum {
  const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let [first, second] = before;
  for (let at = 0; at < bytes.length; at += 8) {
    first = (first + words.getUint32(at, !isBigEndian) + second) >>> 0;
    second = (second + words.getUint32(at + 4, !isBigEndian) + first) >>> 0;
  }
  return [first, second];
}

const hasChecksum = (bytes: Buffer, at: number, [first, second]: Checksum): boolean =>
  bytes.readUInt32BE(at) === first && bytes.readUInt32BE(at + 4) === second;

const frameStart = (frame: number, pageSize: number): number =>
  HEADER.bytes + (frame - 1) * (FRAME.bytes + pageSize);

async function* framesOf(log: LockedFile, pageSize: number): AsyncGenerator<Buffer> {
  const frameBytes = FRAME.bytes + pageSize;
  for (let first = 1;; first += FRAMES_PER_READ) {
    const bytes = await log.read(frameStart(first, pageSize), FRAMES_PER_READ * frameBytes);
    for (let at = 0; at + frameBytes <= bytes.length; at += frameBytes) {
      yield bytes.subarray(at, at + frameBytes);
    }
    if (bytes.length < FRAMES_PER_READ * frameBytes) return;
    advanced();
  }
}

interface Header {
  readonly isBigEndian: boolean;
  readonly pageSize: number;
  readonly salt: Buffer;
  readonly checksum: Checksum;
}

async function headerOf(log: LockedFile): Promise<Header | undefined> {
  const header = await log.read(0, HEADER.bytes);
  if (header.length < HEADER.bytes || (header.readUInt32BE(0) & ~1) !== MAGIC) return undefined;
  const isBigEndian = header.readUInt32BE(0) !== MAGIC;
  const pageSize = header.readUInt32BE(HEADER.pageSize);
  const salt = header.subarray(HEADER.salt, HEADER.checksum);
  const checksum = addChecksum([0, 0], header.subarray(0, HEADER.checksum), isBigEndian);
  if (!isPageSize(pageSize) || !hasChecksum(header, HEADER.checksum, checksum)) return undefined;
  return { isBigEndian, pageSize, salt, checksum };
}

const isOfThisUse = (frame: Buffer, { salt }: Header): boolean =>
  salt.equals(frame.subarray(FRAME.salt, FRAME.checksum));

function checksumAfter(frame: Buffer, before: Checksum, { isBigEndian }: Header): Checksum {
  const withHeader = addChecksum(before, frame.subarray(0, FRAME.salt), isBigEndian);
  return addChecksum(withHeader, frame.subarray(FRAME.bytes), isBigEndian);
}

/** Whether the first frame has another checksum than SQLite's. */
export async function hasUnsoundFrame(log: LockedFile): Promise<boolean> {
  const header = await headerOf(log);
  if (!header) return false;
  const { value: frame } = await framesOf(log, header.pageSize).next();
  if (!frame || !isOfThisUse(frame, header)) return false;
  return !hasChecksum(frame, FRAME.checksum, checksumAfter(frame, header.checksum, header));
}

/** Reads up to the first frame that is torn or from an earlier use. Undefined without a commit. */
export async function readCommits(
  log: LockedFile,
  maxFrames = Infinity,
): Promise<Commits | undefined> {
  const header = await headerOf(log);
  if (!header) return undefined;
  const { pageSize } = header;
  let { checksum } = header;
  const pages: number[] = [];
  let last: { frames: number; databasePages: number } | undefined;
  for await (const frame of framesOf(log, pageSize)) {
    const page = frame.readUInt32BE(FRAME.page);
    if (pages.length === maxFrames || page === 0) break;
    if (!isOfThisUse(frame, header)) break;
    checksum = checksumAfter(frame, checksum, header);
    if (!hasChecksum(frame, FRAME.checksum, checksum)) break;
    pages.push(page);
    const databasePages = frame.readUInt32BE(FRAME.pagesAfterCommit);
    if (databasePages > 0) last = { frames: pages.length, databasePages };
  }
  return last &&
    { pageSize, pages: pages.slice(0, last.frames), databasePages: last.databasePages };
}

/**
 * Writes the newest frame of each page. The log stays as it is, so a repeat does no harm.
 * @param doneFrames how many frames SQLite has written itself
 */
export async function applyCommits(
  { database, log }: { readonly database: LockedFile; readonly log: LockedFile },
  { pageSize, pages, databasePages }: Commits,
  doneFrames: number,
  signal: AbortSignal,
): Promise<void> {
  const newestFrames = new Map(pages.map((page, index) => [page, index + 1]));
  // After a power cut, the database must have no page of a transaction that the log lacks.
  await log.handle.sync();
  for (const [page, frame] of newestFrames) {
    if (frame <= doneFrames || page > databasePages) continue;
    const bytes = await log.read(frameStart(frame, pageSize) + FRAME.bytes, pageSize);
    await database.putPage(page, bytes, signal);
    advanced();
  }
  // A free page is in no frame, but the file must reach its end.
  if ((await database.stat()).size < databasePages * pageSize) {
    await database.putPage(databasePages, Buffer.alloc(pageSize), signal);
  }
}
