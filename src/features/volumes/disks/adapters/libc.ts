/**
 * The one binding of the C library's file calls. Deno has none for names as bytes, descriptors of
 * folders, extended attributes or nanoseconds.
 */
import { Buffer } from "node:buffer";
import type { BytePath } from "./byte_paths.ts";

export const ERRNO = {
  EPERM: 1,
  ENOENT: 2,
  EIO: 5,
  ENXIO: 6,
  EBUSY: 16,
  EEXIST: 17,
  EXDEV: 18,
  ENOTDIR: 20,
  EINVAL: 22,
  ENOTTY: 25,
  ENOSPC: 28,
  EROFS: 30,
  EMLINK: 31,
  ENOSYS: 38,
  ENOTEMPTY: 39,
  ELOOP: 40,
  ENODATA: 61,
  ENOTSUP: 95,
  EDQUOT: 122,
} as const;

const isArm = Deno.build.arch === "aarch64";
export const OPEN = {
  WRITE: 0o1,
  READ_WRITE: 0o2,
  /** O_CREAT | O_EXCL */
  NEW: 0o300,
  NON_BLOCKING: 0o4000,
  DIRECTORY: isArm ? 0o40000 : 0o200000,
  NO_FOLLOW: isArm ? 0o100000 : 0o400000,
  NO_ATIME: 0o1000000,
  CLOSE_ON_EXEC: 0o2000000,
  PATH: 0o10000000,
  TEMPORARY: 0o20000000,
} as const;
export const AT_FDCWD = -100;
export const AT = {
  NO_FOLLOW: 0x100,
  REMOVE_FOLDER: 0x200,
  FOLLOW: 0x400,
  EMPTY_PATH: 0x1000,
  /** `statx` asks the file system, and not its cache. */
  FORCE_SYNC: 0x2000,
  /** `statx` answers from the cache, and asks no server. */
  DONT_SYNC: 0x4000,
} as const;

const CALLS = {
  getdents64: { name: "syscall", parameters: ["i64", "i32", "buffer", "u32"], result: "i32" },
  statx: {
    name: "syscall",
    parameters: ["i64", "i32", "buffer", "i32", "u32", "buffer"],
    result: "i32",
  },
  mknodat: { name: "syscall", parameters: ["i64", "i32", "buffer", "u32", "u32"], result: "i32" },
  openat: { parameters: ["i32", "buffer", "i32", "u32"], result: "i32" },
  faccessat: { parameters: ["i32", "buffer", "i32", "i32"], result: "i32" },
  mkdirat: { parameters: ["i32", "buffer", "u32"], result: "i32" },
  unlinkat: { parameters: ["i32", "buffer", "i32"], result: "i32" },
  renameat: { parameters: ["i32", "buffer", "i32", "buffer"], result: "i32" },
  linkat: { parameters: ["i32", "buffer", "i32", "buffer", "i32"], result: "i32" },
  symlinkat: { parameters: ["buffer", "i32", "buffer"], result: "i32" },
  readlinkat: { parameters: ["i32", "buffer", "buffer", "usize"], result: "i32" },
  fchownat: { parameters: ["i32", "buffer", "u32", "u32", "i32"], result: "i32" },
  fchmodat: { parameters: ["i32", "buffer", "u32", "i32"], result: "i32" },
  utimensat: { parameters: ["i32", "buffer", "buffer", "i32"], result: "i32" },
  fchown: { parameters: ["i32", "u32", "u32"], result: "i32" },
  fchmod: { parameters: ["i32", "u32"], result: "i32" },
  futimens: { parameters: ["i32", "buffer"], result: "i32" },
  ioctl: { parameters: ["i32", "u64", "buffer"], result: "i32" },
  getxattr: { parameters: ["buffer", "buffer", "buffer", "usize"], result: "i32" },
  setxattr: { parameters: ["buffer", "buffer", "buffer", "usize", "i32"], result: "i32" },
  llistxattr: { parameters: ["buffer", "buffer", "usize"], result: "i32" },
  lgetxattr: { parameters: ["buffer", "buffer", "buffer", "usize"], result: "i32" },
  lsetxattr: { parameters: ["buffer", "buffer", "buffer", "usize", "i32"], result: "i32" },
  lremovexattr: { parameters: ["buffer", "buffer"], result: "i32" },
  flistxattr: { parameters: ["i32", "buffer", "usize"], result: "i32" },
  fgetxattr: { parameters: ["i32", "buffer", "buffer", "usize"], result: "i32" },
  fsetxattr: { parameters: ["i32", "buffer", "buffer", "usize", "i32"], result: "i32" },
  fremovexattr: { parameters: ["i32", "buffer"], result: "i32" },
  pread: { parameters: ["i32", "buffer", "usize", "i64"], result: "i32" },
  pwrite: { parameters: ["i32", "buffer", "usize", "i64"], result: "i32" },
  lseek: { parameters: ["i32", "i64", "i32"], result: "i64" },
  ftruncate: { parameters: ["i32", "i64"], result: "i32" },
  fallocate: { parameters: ["i32", "i32", "i64", "i64"], result: "i32" },
  copy_file_range: {
    parameters: ["i32", "buffer", "i32", "buffer", "usize", "u32"],
    result: "i32",
  },
  sync_file_range: { parameters: ["i32", "i64", "i64", "u32"], result: "i32" },
} as const;

const THREAD_CALLS = {
  statx: { ...CALLS.statx, nonblocking: true },
  openat: { ...CALLS.openat, nonblocking: true },
  renameat: { ...CALLS.renameat, nonblocking: true },
  fchmodat: { ...CALLS.fchmodat, nonblocking: true },
  utimensat: { ...CALLS.utimensat, nonblocking: true },
  getxattr: { ...CALLS.getxattr, nonblocking: true },
  readlinkat: { ...CALLS.readlinkat, nonblocking: true },
  llistxattr: { ...CALLS.llistxattr, nonblocking: true },
  lgetxattr: { ...CALLS.lgetxattr, nonblocking: true },
  removexattr: { parameters: ["buffer", "buffer"], result: "i32", nonblocking: true },
  ioctl: { parameters: ["i32", "u64", "i32"], result: "i32", nonblocking: true },
  syncfs: { parameters: ["i32"], result: "i32", nonblocking: true },
  close: { parameters: ["i32"], result: "i32", nonblocking: true },
} as const;

/** Each further try needs another disturbance at the same instant, so the last never comes. */
const MAX_TRIES = 5;
/** Offsets in `struct linux_dirent64`. */
const DIRENT = { length: 16, type: 18, name: 19 } as const;
/** `DT_UNKNOWN` and `DT_DIR` */
const MAY_BE_FOLDER = [0, 4];

// glibc 2.27 lacks these functions, so they are called by their numbers.
const SYS_GETDENTS64 = isArm ? 61n : 217n;
export const SYS_STATX = isArm ? 291n : 332n;
export const SYS_MKNODAT = isArm ? 33n : 259n;

type Call = (...args: never[]) => number | bigint;

/** A byte path as a C string. */
export const cText = (path: BytePath): Buffer<ArrayBuffer> => Buffer.from(`${path}\0`, "latin1");

/** No call takes more than two texts. */
const briefTexts = [new Uint8Array(512), new Uint8Array(512)];

/**
 * Like {@link cText}, without the cost of new memory. It is only for a call that blocks, because
 * the second next text overwrites it.
 */
export function briefText(path: BytePath): Uint8Array<ArrayBuffer> {
  const bytes = briefTexts.reverse()[0]!;
  if (path.length >= bytes.length) return cText(path);
  for (let i = 0; i < path.length; i++) bytes[i] = path.charCodeAt(i);
  bytes[path.length] = 0;
  return bytes;
}

/**
 * Makes each call return its negative error number when it fails, as the kernel does.
 *
 * The runtime can overwrite `errno` before JavaScript reads it, as when its garbage collector waits
 * for a lock. A failed call has no effect, so it is repeated until two tries name the same error.
 */
export function withErrorNumbers<Calls extends Record<string, Call>>(
  calls: Calls,
  errno: Int32Array,
): Calls {
  const confirming = (call: Call): Call => (...args) => {
    let code: number | undefined;
    for (let tries = 1;; tries++) {
      const result = call(...args);
      if (result >= 0) return result;
      const codeBefore = code;
      code = errno[0]!;
      if (code === codeBefore || tries === MAX_TRIES) {
        return typeof result === "bigint" ? BigInt(-code) : -code;
      }
    }
  };
  const entries = Object.entries(calls).map(([name, call]) => [name, confirming(call)]);
  return Object.fromEntries(entries);
}

const { __errno_location, strerror, close, ...calls } = Deno.dlopen("libc.so.6", {
  ...CALLS,
  __errno_location: { parameters: [], result: "pointer" },
  strerror: { parameters: ["i32"], result: "pointer" },
  close: { parameters: ["i32"], result: "i32" },
}).symbols;
const errno = new Int32Array(Deno.UnsafePointerView.getArrayBuffer(__errno_location()!, 4));

/** These calls block. A failed one returns its negative error number. `close` is never repeated. */
export const libc = { close, ...withErrorNumbers(calls, errno) };

/** These calls run in other threads, so a slow disk holds up nothing. A failed one returns -1. */
export const libcInThread = Deno.dlopen("libc.so.6", THREAD_CALLS).symbols;

/**
 * Takes the output of a blocking call, and must be read before the next one. The size is the
 * kernel's limit for an attribute, and for the list of their names.
 */
export const scratch: Buffer<ArrayBuffer> = Buffer.alloc(65_536);
export const SCRATCH_BYTES = BigInt(scratch.length);

/** The first bytes of {@link scratch}, with one character for each. */
export const scratchText = (size: number): BytePath => scratch.toString("latin1", 0, size);

export const errorText = (code: number): string =>
  Deno.UnsafePointerView.getCString(strerror(code)!);

/**
 * The names in an open folder without `.` and `..`, or a negative error number. `skipsFiles` leaves
 * out the entries that the file system lists as no folders.
 */
export function namesAt(fd: number, { skipsFiles = false } = {}): BytePath[] | number {
  const names: BytePath[] = [];
  libc.lseek(fd, 0n, 0);
  while (true) {
    const count = libc.getdents64(SYS_GETDENTS64, fd, scratch, scratch.length);
    // A deleted folder has no more entries.
    if (count === 0 || count === -ERRNO.ENOENT) return names;
    if (count < 0) return count;
    for (let at = 0; at < count; at += scratch.readUInt16LE(at + DIRENT.length)) {
      if (skipsFiles && !MAY_BE_FOLDER.includes(scratch[at + DIRENT.type]!)) continue;
      const start = at + DIRENT.name;
      const name = scratch.toString("latin1", start, scratch.indexOf(0, start));
      if (name !== "." && name !== "..") names.push(name);
    }
  }
}
