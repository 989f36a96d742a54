/** An open file of SQLite, with the byte locks (fcntl(2)) by which its connections take turns. */
import { Buffer } from "node:buffer";
import { constants, writeSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";

/** These locks belong to the open file, so no other `close` of this process releases them. */
const F_OFD_SETLK = 37;
const LOCK_TYPES = { shared: 0, exclusive: 1, none: 2 } as const;
/** The size of `struct flock`, and the offsets in it. */
const FLOCK = { bytes: 32, type: 0, start: 8, length: 16 } as const;

export interface ByteRange {
  readonly start: number;
  readonly length: number;
}

/** A reader of a database shares these bytes, and a writer of its file has them alone. */
export const DATABASE_LOCK: ByteRange = { start: 0x4000_0002, length: 510 };
/** Held from the first change of a transaction with a journal. */
export const RESERVED_LOCK: ByteRange = { start: 0x4000_0001, length: 1 };

export const isPageSize = (bytes: number): boolean =>
  bytes >= 512 && bytes <= 65_536 && (bytes & (bytes - 1)) === 0;

export class LockedFile implements AsyncDisposable {
  readonly handle: FileHandle;
  readonly #libc = Deno.dlopen("libc.so.6", {
    fcntl: { parameters: ["i32", "i32", "buffer"], result: "i32" },
  });

  private constructor(handle: FileHandle) {
    this.handle = handle;
  }

  /** Only a file that is open for writing can get an exclusive lock. */
  static async open(path: string, flags = 0): Promise<LockedFile> {
    return new LockedFile(await open(path, constants.O_RDWR | flags));
  }

  /** Returns false if another connection is in the way. */
  tryLock({ start, length }: ByteRange, type: keyof typeof LOCK_TYPES): boolean {
    const request = Buffer.alloc(FLOCK.bytes);
    request.writeInt16LE(LOCK_TYPES[type], FLOCK.type);
    request.writeBigInt64LE(BigInt(start), FLOCK.start);
    request.writeBigInt64LE(BigInt(length), FLOCK.length);
    return this.#libc.symbols.fcntl(this.handle.fd, F_OFD_SETLK, request) === 0;
  }

  /** The result is shorter at the end of the file. */
  async read(position: number, length: number): Promise<Buffer> {
    const bytes = Buffer.alloc(length);
    let filled = 0;
    while (filled < length) {
      const part = await this.handle.read(bytes, filled, length - filled, position + filled);
      if (!part.bytesRead) break;
      filled += part.bytesRead;
    }
    return bytes.subarray(0, filled);
  }

  /**
   * Leaves an equal page alone, so that an idle database keeps its times. The write is synchronous,
   * because it must not land after a thaw, which `signal` announces.
   */
  async putPage(number: number, page: Buffer, signal: AbortSignal): Promise<void> {
    const position = (number - 1) * page.length;
    if (page.equals(await this.read(position, page.length))) return;
    signal.throwIfAborted();
    for (let written = 0; written < page.length;) {
      written += writeSync(
        this.handle.fd,
        page,
        written,
        page.length - written,
        position + written,
      );
    }
  }

  /** A path in `/proc` that leads to the open file. */
  get path(): string {
    return `/proc/self/fd/${this.handle.fd}`;
  }

  realPath(): Promise<string> {
    return Deno.readLink(this.path);
  }

  stat(): Promise<Deno.FileInfo> {
    return Deno.stat(this.path);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // A child that is just being started shares the open file, and would keep its locks.
    this.tryLock({ start: 0, length: 0 }, "none");
    this.#libc.close();
    await this.handle.close();
  }
}
