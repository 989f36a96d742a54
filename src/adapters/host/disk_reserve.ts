/**
 * A file that holds room on the disk of the data directory. On a full disk the node's state draws on
 * it, so that a person can still stop the app that fills the disk.
 */
import { statfsSync } from "node:fs";
import { messageOf } from "../../base/errors.ts";

/** Several times what the log grows between two snapshots. After a snapshot, it reuses its room. */
const MAX_BYTES = 64 * 1024 * 1024;
const MAX_FRACTION_OF_DISK = 1 / 16;
/** The app that fills the disk takes all room that a write leaves, so slices begin small. */
const FIRST_SLICE_BYTES = 32 * 1024;
const O_WRONLY_CREAT_CLOEXEC = 0o2000101;

const reservePath = (folder: string): string => `${folder}/reserve`;

/** Whether the kernel or SQLite has found the disk full. */
export const isNoSpace = (error: unknown): boolean =>
  /disk is full|No space left|ENOSPC/i.test(messageOf(error));

/**
 * Calls `write`. While it finds the disk full, frees a slice of the reserve in `folder` and calls it
 * again. Each slice is twice the last one.
 * @throws the error of `write`, on a full disk only when the reserve is used up
 */
export function withReserve<T>(folder: string, write: () => T): T {
  for (let bytes = FIRST_SLICE_BYTES;; bytes *= 2) {
    try {
      return write();
    } catch (error) {
      if (!isNoSpace(error) || !freeSlice(reservePath(folder), bytes)) throw error;
    }
  }
}

function freeSlice(path: string, bytes: number): boolean {
  try {
    const { size } = Deno.statSync(path);
    Deno.truncateSync(path, Math.max(0, size - bytes));
    return size > 0;
  } catch {
    return false;
  }
}

/** Makes the reserve, or fills it up. It leaves at least as much room free as it holds. */
export function ensureReserve(folder: string): void {
  const path = reservePath(folder);
  try {
    const { bavail, blocks, bsize } = statfsSync(folder);
    const held = heldBytes(path);
    const wanted = Math.floor(
      Math.min(MAX_BYTES, blocks * bsize * MAX_FRACTION_OF_DISK, (bavail * bsize + held) / 2),
    );
    if (wanted > held) allocate(path, wanted);
  } catch {
    // The node works without a reserve, and the next look tries again.
  }
}

/** A copy of the data directory can have a sparse file, which holds no room. */
function heldBytes(path: string): number {
  try {
    const { size, blocks } = Deno.statSync(path);
    return Math.min(size, (blocks ?? 0) * 512);
  } catch {
    return 0;
  }
}

/** Takes the room without writing to it, which spares SD cards. */
function allocate(path: string, bytes: number): void {
  const libc = Deno.dlopen("libc.so.6", {
    open: { parameters: ["buffer", "i32", "u32"], result: "i32" },
    posix_fallocate: { parameters: ["i32", "i64", "i64"], result: "i32" },
    close: { parameters: ["i32"], result: "i32" },
  });
  const { open, posix_fallocate, close } = libc.symbols;
  const fd = open(new TextEncoder().encode(`${path}\0`), O_WRONLY_CREAT_CLOEXEC, 0o600);
  if (fd >= 0) {
    posix_fallocate(fd, 0n, BigInt(bytes));
    close(fd);
  }
  libc.close();
}
