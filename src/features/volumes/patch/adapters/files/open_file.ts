/** An open regular file, which is read and written at given offsets. */
import { Buffer } from "node:buffer";
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import { hasOldZfs } from "../../../disks/adapters/old_zfs.ts";
import { ERRNO, libc, libcInThread } from "../../../disks/adapters/libc.ts";
import { callsByDescriptor, readFacts, writeFacts } from "./entry_facts.ts";
import { check } from "./failed_calls.ts";
import { type Facts, statusAt } from "./status.ts";
import type { Status } from "../../../disks/adapters/file_status.ts";

const SEEK_DATA = 3;
const SEEK_HOLE = 4;
/** FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE */
const PUNCH_HOLE = 3;
/** SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER */
const WRITE_AND_WAIT = 7;
const FICLONE = 0x40049409n;
const CANNOT_COPY = [ERRNO.EXDEV, ERRNO.EINVAL, ERRNO.ENOSYS, ERRNO.ENOTSUP, ERRNO.EPERM];

/** The most that one call reads, writes or copies. It fits into a processor's cache. */
export const PIECE_BYTES = 512 * 1024;

/** All files share these, because each is used only within one blocking call. */
const passingPiece = new Uint8Array(PIECE_BYTES);
const readOffset = new BigInt64Array(1);
const writeOffset = new BigInt64Array(1);

/** The most of a doubtful hole that one call reads. */
const CHECKED_HOLE_BYTES = 64 * 1024 * 1024;

/** The bytes from `start` up to, and without, `end`. */
export interface Range {
  readonly start: number;
  readonly end: number;
}

export interface Run extends Range {
  readonly isHole: boolean;
}

export class OpenFile {
  readonly #fd: number;
  readonly #path: BytePath;

  constructor(fd: number, path: BytePath) {
    this.#fd = fd;
    this.#path = path;
  }

  [Symbol.dispose](): void {
    libc.close(this.#fd);
  }

  status(): Status {
    return statusAt(this.#fd, "", this.#path)!;
  }

  facts(status: Status): Facts {
    return readFacts(callsByDescriptor(this.#fd, this.#path), status);
  }

  /** Must follow the last write, which would change the mtime. */
  setFacts(facts: Facts): void {
    writeFacts(callsByDescriptor(this.#fd, this.#path), facts);
  }

  /** Fills `bytes`. What lies beyond the file's end reads as zeros. */
  read(bytes: Uint8Array<ArrayBuffer>, offset: number): void {
    for (let done = 0; done < bytes.length;) {
      const rest = done === 0 ? bytes : bytes.subarray(done);
      const count = libc.pread(this.#fd, rest, BigInt(rest.length), BigInt(offset + done));
      check(count, this.#path);
      if (count === 0) return void rest.fill(0);
      done += count;
    }
  }

  write(bytes: Uint8Array<ArrayBuffer>, offset: number): void {
    for (let done = 0; done < bytes.length;) {
      const rest = done === 0 ? bytes : bytes.subarray(done);
      const count = libc.pwrite(this.#fd, rest, BigInt(rest.length), BigInt(offset + done));
      check(count, this.#path);
      done += count;
    }
  }

  truncate(size: number): void {
    check(libc.ftruncate(this.#fd, BigInt(size)), this.#path);
  }

  /** Makes the range read as zeros, and frees its room if the disk can. */
  punch({ start, end }: Range): void {
    const result = libc.fallocate(this.#fd, PUNCH_HOLE, BigInt(start), BigInt(end - start));
    if (check(result, this.#path, [ERRNO.ENOTSUP])) return;
    for (const piece of piecesOf({ start, end: Math.min(end, this.status().size) })) {
      this.write(new Uint8Array(piece.end - piece.start), piece.start);
    }
  }

  /** The first run of data at or after `offset`, which can be empty. Undefined if only a hole follows. */
  dataFrom(offset: number): Range | undefined {
    const reported = this.#reportedDataFrom(offset);
    if (reported?.start === offset || !hasOldZfs()) return reported;
    const holeEnd = reported?.start ?? this.status().size;
    const end = Math.min(holeEnd, offset + CHECKED_HOLE_BYTES);
    const data = piecesOf({ start: offset, end }).find((piece) => !this.#hasOnlyZeros(piece));
    return data ?? (end < holeEnd ? { start: end, end } : reported);
  }

  /** Cuts a range into its data and its holes. */
  *runsIn({ start, end }: Range): Generator<Run> {
    for (let at = start; at < end;) {
      const found = this.dataFrom(at) ?? { start: end, end };
      const data = { start: Math.min(found.start, end), end: Math.min(found.end, end) };
      if (at < data.start) yield { start: at, end: data.start, isHole: true };
      yield { ...data, isHole: false };
      at = data.end;
    }
  }

  #hasOnlyZeros({ start, end }: Range): boolean {
    const bytes = Buffer.alloc(end - start);
    this.read(bytes, start);
    return bytes.equals(Buffer.alloc(bytes.length));
  }

  #reportedDataFrom(offset: number): Range | undefined {
    const start = Number(libc.lseek(this.#fd, BigInt(offset), SEEK_DATA));
    if (!check(start, this.#path, [ERRNO.ENXIO])) return undefined;
    const end = Number(libc.lseek(this.#fd, BigInt(start), SEEK_HOLE));
    return check(end, this.#path, [ERRNO.ENXIO]) ? { start, end } : undefined;
  }

  /** Copies one piece to the same offset. On XFS and Btrfs, both files then share its room. */
  copyFrom(other: OpenFile, { start, end }: Range): void {
    // ZFS clones the blocks for this call too.
    if (hasOldZfs()) return this.readFrom(other, { start, end });
    const from = readOffset.fill(BigInt(start));
    const to = writeOffset.fill(BigInt(start));
    const count = libc.copy_file_range(other.#fd, from, this.#fd, to, BigInt(end - start), 0);
    const done = check(count, this.#path, CANNOT_COPY) ? count : 0;
    if (start + done < end) this.readFrom(other, { start: start + done, end });
  }

  /** Like {@link copyFrom}, through this process's memory. */
  readFrom(other: OpenFile, { start, end }: Range): void {
    const bytes = passingPiece.subarray(0, end - start);
    other.read(bytes, start);
    this.write(bytes, start);
  }

  /** Makes this file a clone of the other. Returns false if the disk cannot. */
  async cloneFrom(other: OpenFile): Promise<boolean> {
    if (hasOldZfs()) return false;
    return await libcInThread.ioctl(this.#fd, FICLONE, other.#fd) === 0;
  }

  /**
   * Writes the range's changed pages back. That makes mapped pages read-only, so the next write
   * through a mapping changes the file's ctime.
   */
  writeBack({ start, end }: Range): void {
    const result = libc.sync_file_range(
      this.#fd,
      BigInt(start),
      BigInt(end - start),
      WRITE_AND_WAIT,
    );
    check(result, this.#path);
  }
}

/** Cuts a range into pieces of at most `bytes`. */
export function* piecesOf({ start, end }: Range, bytes: number = PIECE_BYTES): Generator<Range> {
  for (let at = start; at < end; at += bytes) {
    yield { start: at, end: Math.min(at + bytes, end) };
  }
}
