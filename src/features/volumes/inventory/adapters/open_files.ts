/** Reads `/proc` to find out whether a container has files of some data open for writing. */

/** The owner's write bit, which a link in `/proc/PID/fd` has if the file is open for writing. */
const WRITABLE = 0o200;

const linkOf = (path: string): Promise<string> => Deno.readLink(path).catch(() => "");

/** Returns no names if the folder is gone, because a process can end at any time. */
const namesIn = (folder: string): Promise<string[]> =>
  Array.fromAsync(Deno.readDir(folder), ({ name }) => name).catch(() => []);

/**
 * Whether a process of a container has a file open for writing at or below one of the `paths`,
 * as the container sees them. True if the container's first process `pid` cannot be examined.
 */
export async function writesBelow(pid: number, paths: readonly string[]): Promise<boolean> {
  const mountNamespace = await linkOf(`/proc/${pid}/ns/mnt`);
  if (mountNamespace === "") return true;
  for (const id of await namesIn("/proc")) {
    if (!/^\d+$/.test(id) || await linkOf(`/proc/${id}/ns/mnt`) !== mountNamespace) continue;
    for (const descriptor of await namesIn(`/proc/${id}/fd`)) {
      const link = `/proc/${id}/fd/${descriptor}`;
      const file = await linkOf(link);
      if (!paths.some((path) => `${file}/`.startsWith(`${path}/`))) continue;
      const info = await Deno.lstat(link).catch(() => undefined);
      if ((info?.mode ?? 0) & WRITABLE) return true;
    }
  }
  return false;
}
