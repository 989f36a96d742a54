/** Calls of libc on files. Deno's own calls take only UTF-8, and round times and inode numbers. */
import { packed } from "./byte_paths.ts";
import type { BytePath } from "./byte_paths.ts";

const AT_FDCWD = -100;
const [AT_SYMLINK_NOFOLLOW, AT_STATX_DONT_SYNC] = [0x100, 0x4000];
const [STATX_BASIC_STATS, STATX_BYTES] = [0x7ff, 256];
const [S_IFMT, S_IFDIR] = [0o170000, 0o040000];
const UTIME_OMIT = (1n << 30n) - 2n;

const CALLS = {
  statx: {
    parameters: ["i32", "buffer", "i32", "u32", "buffer"],
    result: "i32",
    nonblocking: true,
  },
  utimensat: { parameters: ["i32", "buffer", "buffer", "i32"], result: "i32", nonblocking: true },
  link: { parameters: ["buffer", "buffer"], result: "i32", nonblocking: true },
  rename: { parameters: ["buffer", "buffer"], result: "i32", nonblocking: true },
  unlink: { parameters: ["buffer"], result: "i32", nonblocking: true },
  mkdir: { parameters: ["buffer", "u32"], result: "i32", nonblocking: true },
} as const;

export interface Status {
  readonly device: bigint;
  /** `DEVICE:INODE`, as in a walk. */
  readonly id: string;
  readonly isFolder: boolean;
  readonly mtime: readonly [seconds: bigint, nanoseconds: bigint];
}

/** Each call says whether it has succeeded. */
export class FileCalls implements Disposable {
  readonly #libc = Deno.dlopen("libc.so.6", CALLS);

  /** Never asks a server, so a network share that hangs does not block it. */
  async status(path: BytePath, { follows = false } = {}): Promise<Status | undefined> {
    const bytes = new Uint8Array(STATX_BYTES);
    const flags = AT_STATX_DONT_SYNC | (follows ? 0 : AT_SYMLINK_NOFOLLOW);
    const { statx } = this.#libc.symbols;
    if (await statx(AT_FDCWD, packed([path]), flags, STATX_BASIC_STATS, bytes) < 0) return;
    const fields = new DataView(bytes.buffer);
    const u32 = (offset: number) => BigInt(fields.getUint32(offset, true));
    const [major, minor] = [u32(136), u32(140)];
    const device = (minor & 0xffn) | (major << 8n) | ((minor & ~0xffn) << 12n);
    return {
      device,
      id: `${device}:${fields.getBigUint64(32, true)}`,
      isFolder: (fields.getUint16(28, true) & S_IFMT) === S_IFDIR,
      mtime: [fields.getBigInt64(112, true), u32(120)],
    };
  }

  async setMtime(path: BytePath, mtime: Status["mtime"]): Promise<boolean> {
    const times = new BigInt64Array([0n, UTIME_OMIT, ...mtime]);
    const { utimensat } = this.#libc.symbols;
    return await utimensat(AT_FDCWD, packed([path]), times, AT_SYMLINK_NOFOLLOW) === 0;
  }

  async link(from: BytePath, to: BytePath): Promise<boolean> {
    return await this.#libc.symbols.link(packed([from]), packed([to])) === 0;
  }

  async rename(from: BytePath, to: BytePath): Promise<boolean> {
    return await this.#libc.symbols.rename(packed([from]), packed([to])) === 0;
  }

  async unlink(path: BytePath): Promise<boolean> {
    return await this.#libc.symbols.unlink(packed([path])) === 0;
  }

  async mkdir(path: BytePath): Promise<boolean> {
    return await this.#libc.symbols.mkdir(packed([path]), 0o700) === 0;
  }

  [Symbol.dispose](): void {
    this.#libc.close();
  }
}
