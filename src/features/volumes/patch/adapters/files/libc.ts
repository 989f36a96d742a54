/**
 * The calls of libc that a patch needs and Deno lacks. They block, so only a helper process uses
 * them.
 */
import { Buffer } from "node:buffer";
import { FleetError } from "@/src/base/errors.ts";
import { type BytePath, textPath } from "../../../disks/adapters/byte_paths.ts";
import {
  COMMON_CALLS,
  ERRNO,
  errnoAt,
  withErrorNumbers,
} from "../../../disks/adapters/system_calls.ts";

const { __errno_location, strerror, close, ioctl, syncfs, ...calls } = Deno.dlopen("libc.so.6", {
  ...COMMON_CALLS,
  openat: { parameters: ["i32", "buffer", "i32", "u32"], result: "i32" },
  // glibc has `mknodat` only since 2.33.
  mknodat: { name: "syscall", parameters: ["i64", "i32", "buffer", "u32", "u32"], result: "i32" },
  fchmodat: { parameters: ["i32", "buffer", "u32", "i32"], result: "i32" },
  llistxattr: { parameters: ["buffer", "buffer", "usize"], result: "i32" },
  lgetxattr: { parameters: ["buffer", "buffer", "buffer", "usize"], result: "i32" },
  lremovexattr: { parameters: ["buffer", "buffer"], result: "i32" },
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
  // These two can take minutes, in which the connections must stay alive.
  ioctl: { parameters: ["i32", "u64", "i32"], result: "i32", nonblocking: true },
  syncfs: { parameters: ["i32"], result: "i32", nonblocking: true },
}).symbols;

export const libc = {
  close,
  ioctl,
  syncfs,
  ...withErrorNumbers(calls, errnoAt(__errno_location())),
};

export const SYS_MKNODAT = Deno.build.arch === "aarch64" ? 33n : 259n;

/** Takes the output of a call. All calls share it, so it must be read before the next one. */
export const scratch: Buffer<ArrayBuffer> = Buffer.alloc(65_536);

/**
 * Whether a call has succeeded. A negative `result` is a failure, and throws unless its
 * error number is in `allowed`.
 * @throws FleetError unavailable, which names `path`
 */
export function check(result: number, path: BytePath, allowed: readonly number[] = []): boolean {
  if (result >= 0) return true;
  const code = -result;
  if (allowed.includes(code)) return false;
  const reason = Deno.UnsafePointerView.getCString(strerror(code)!);
  const lacksRoom = code === ERRNO.ENOSPC || code === ERRNO.EDQUOT;
  throw new FleetError("unavailable", `${textPath(path)} cannot be copied: ${reason}`, {
    facts: { lacksRoom },
  });
}
