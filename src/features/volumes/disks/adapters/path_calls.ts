/** Changes files by their byte paths. No function throws: its result is true after a success. */
import type { BytePath } from "./byte_paths.ts";
import { type Status, statusOf } from "./file_status.ts";
import { AT, AT_FDCWD, cText, libcInThread, OPEN } from "./libc.ts";

/** In place of nanoseconds, this leaves a time as it is. */
const UTIME_OMIT = (1n << 30n) - 2n;
const PERMISSION_BITS = 0o7777;

export async function setMtime(path: BytePath, mtime: Status["mtime"]): Promise<boolean> {
  const times = new BigInt64Array([0n, UTIME_OMIT, ...mtime.split(".").map(BigInt)]);
  return await libcInThread.utimensat(AT_FDCWD, cText(path), times, AT.NO_FOLLOW) === 0;
}

/** Updates a plain file's ctime and notifies its watchers, by setting the mode that it has. */
export function touch(path: BytePath): Promise<boolean> {
  // Both calls use one descriptor, because the path can lead to another file between them.
  return whileOpen(path, OPEN.PATH | OPEN.NO_FOLLOW, async (fd) => {
    const handle = `/proc/self/fd/${fd}`;
    const status = await statusOf(handle, { follows: true });
    if (status?.type !== "file") return false;
    const mode = status.mode & PERMISSION_BITS;
    return await libcInThread.fchmodat(AT_FDCWD, cText(handle), mode, 0) === 0;
  });
}

/**
 * Waits for the write calls that are under way in a file. They hold the inode's lock. The kernel
 * takes that lock to remove an attribute, and only then finds that this name is impossible.
 */
export async function awaitWriteCalls(path: BytePath): Promise<void> {
  await libcInThread.removexattr(cText(path), cText("fleet.none"));
}

/** Flushes the path's file system after `work`. Fails also for a write error during `work`. */
export function syncAfter(path: BytePath, work: () => Promise<boolean>): Promise<boolean> {
  const workAndSync = async (fd: number) => await work() && await libcInThread.syncfs(fd) === 0;
  return whileOpen(path, OPEN.NON_BLOCKING, workAndSync);
}

/** Returns the result of `act`, or false if the path cannot be opened. */
async function whileOpen(
  path: BytePath,
  flags: number,
  act: (fd: number) => Promise<boolean>,
): Promise<boolean> {
  const fd = await libcInThread.openat(AT_FDCWD, cText(path), flags | OPEN.CLOSE_ON_EXEC, 0);
  return fd >= 0 && await act(fd).finally(() => libcInThread.close(fd));
}

export const tryRename = async (from: BytePath, to: BytePath): Promise<boolean> =>
  await libcInThread.renameat(AT_FDCWD, cText(from), AT_FDCWD, cText(to)) === 0;
