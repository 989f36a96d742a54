import { FleetError } from "../../base/errors.ts";

const POLL_MS = 20;

/**
 * Holds an advisory lock on `path` while `work` runs. The kernel releases the lock when the process
 * ends, even after a crash. The file is removed after `work`; a process that was waiting for the
 * lock then creates a new file and locks that.
 * @throws FleetError conflict naming the pid that holds the lock, after `timeoutMs`
 */
export async function withFileLock<T>(
  path: string,
  what: string,
  timeoutMs: number,
  work: () => Promise<T>,
): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    using file = await openOwn(path);
    if (!file) continue;
    if (file.tryLockSync(true)) {
      if (await isStillAt(file, path)) {
        await file.truncate();
        await file.write(new TextEncoder().encode(String(Deno.pid)));
        try {
          return await work();
        } finally {
          await Deno.remove(path).catch(() => {});
        }
      }
      continue;
    }
    if (performance.now() > deadline) {
      const pid = await Deno.readTextFile(path).catch(() => "");
      throw new FleetError(
        "conflict",
        `${what} is in use by process ${pid.trim() || "?"}: wait for it, or end it first`,
      );
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

/**
 * Opens or creates the lock file. Returns undefined if another process has just removed it. An
 * existing file is checked first, because folders like /run/lock are world-writable on Debian: the
 * file could belong to another user, or be a symlink to a file that must not be changed.
 * @throws FleetError conflict if the file belongs to another user or is a link
 */
async function openOwn(path: string): Promise<Deno.FsFile | undefined> {
  const access = { read: true, write: true };
  try {
    return await Deno.open(path, { ...access, createNew: true, mode: 0o600 });
  } catch (error) {
    if (!(error instanceof Deno.errors.AlreadyExists)) throw error;
  }
  const found = await Deno.lstat(path).catch(() => undefined);
  if (!found) return undefined;
  if (!found.isFile || found.uid !== Deno.uid()) {
    throw new FleetError("conflict", `${path} is not a file of this user: remove it`);
  }
  return await Deno.open(path, access).catch((error: unknown) => {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  });
}

async function isStillAt(file: Deno.FsFile, path: string): Promise<boolean> {
  const [ours, there] = [await file.stat(), await Deno.stat(path).catch(() => undefined)];
  return there !== undefined && ours.ino === there.ino && ours.dev === there.dev;
}
