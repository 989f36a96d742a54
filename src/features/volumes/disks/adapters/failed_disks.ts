/** Recognises a local disk that has failed. It writes nothing to the disk. */
import { bytePath } from "./byte_paths.ts";
import { hasServer, mountOf, parseMounts, withMountTimeout } from "./mounts.ts";
import { cText, ERRNO, libc, libcInThread } from "./libc.ts";

/**
 * Those of the paths whose disk is mounted, but has failed. The paths must have no symbolic links.
 * @param pid a container's process, if the paths are those in the container
 */
export async function onFailedDisks(paths: readonly string[], pid?: number): Promise<string[]> {
  if (paths.length === 0) return [];
  const mountInfo = Deno.readTextFileSync(`/proc/${pid ?? "self"}/mountinfo`);
  const root = pid === undefined ? "" : `/proc/${pid}/root`;
  const mounts = parseMounts(mountInfo);
  const stoppedIds = stoppedMountIds(mountInfo);
  const failed: string[] = [];
  for (const path of paths) {
    const { id = "", type } = mountOf(mounts, path);
    // A server can come back, and an access to an automounter's path would mount its disk.
    if (hasServer(type) || type === "autofs") continue;
    const hasFailed = stoppedIds.includes(id) || await givesIoError(root + path) ||
      (/^ext[234]$/.test(type) && await isOnStoppedExt4(root + path));
    if (hasFailed) failed.push(path);
  }
  return failed;
}

/**
 * The writable mounts whose file system the kernel has stopped after an error. Such a file system
 * still answers reads from its cache.
 */
export function stoppedMountIds(mountInfo: string): string[] {
  return mountInfo.split("\n").flatMap((line) => {
    // The fields are `ID PARENT DEVICE ROOT PATH OPTIONS [TAGS…] - TYPE SOURCE SUPER_OPTIONS`.
    const fields = line.split(" ");
    const isWritableMount = /^rw(,|$)/.test(fields[5] ?? "");
    const isStopped = /(^|,)(ro|emergency_ro|shutdown)(,|$)/.test(fields.at(-1)!);
    return isWritableMount && isStopped ? [fields[0]!] : [];
  });
}

/**
 * From Linux 6.12 to 6.14, and in older kernels with that change, the list of mounts does not show
 * that ext4 has stopped. Its folders can still be listed, but their attributes give an I/O error.
 */
export function isOnStoppedExt4(path: string): Promise<boolean> {
  return withMountTimeout(path, async () => {
    const question = [cText(bytePath(path)), cText("user.fleet"), null, 0n] as const;
    // Only a blocking call tells its error. This one fills the cache, so that the next cannot hang.
    await libcInThread.getxattr(...question);
    return libc.getxattr(...question) === -ERRNO.EIO;
  }).catch(() => false);
}

/** A disk that answers late may only be spinning up, so that does not count. */
function givesIoError(path: string): Promise<boolean> {
  return withMountTimeout(path, () => readStart(path))
    .then(() => false, (error: unknown) => (error as { code?: string }).code === "EIO");
}

/** Opens a single file, or begins to list a folder. */
async function readStart(path: string): Promise<void> {
  const info = await Deno.stat(path);
  if (info.isFile) return (await Deno.open(path)).close();
  if (!info.isDirectory) return;
  for await (const _entry of Deno.readDir(path)) return;
}
