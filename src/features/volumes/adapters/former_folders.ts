/** A running container keeps its folder when a `mount` or `mv` gives the path another one. */
import { isInside } from "../../../model/task_data.ts";
import { hasEntries } from "./folders.ts";
import { hasServer, mountsInside, parseMounts, readMounts, touching } from "./mounts.ts";

/**
 * Whether the process has files at its mount `target` that `path` no longer leads to. False if the
 * process cannot be examined, as in a sandbox or after its end.
 * @param path has no symbolic links
 */
export async function hasFormerFiles(pid: number, target: string, path: string): Promise<boolean> {
  const own = parseMounts(await Deno.readTextFile(`/proc/${pid}/mountinfo`).catch(() => ""));
  // A second mount at the target is the container's own work.
  if (own.filter((mount) => mount.path === target).length !== 1) return false;
  const isCovered = (rest: string): boolean =>
    mountsInside(own, target).some((mount) => isInside(`${target}${rest}/`, mount.path));
  const later = mountsInside(readMounts(), path)
    .filter(({ type }) => type !== "autofs" && !hasServer(type))
    .map((mount) => mount.path.slice(path.length)).filter((rest) => !isCovered(rest));
  for (const rest of ["", ...later]) {
    const compare = () => differs(`/proc/${pid}/root${target}${rest}`, path + rest);
    if (await touching(path + rest, compare).catch(() => false)) return true;
  }
  return false;
}

async function differs(mounted: string, path: string): Promise<boolean> {
  const [used, named] = await Promise.all([Deno.lstat(mounted), Deno.lstat(path)]);
  if (used.dev === named.dev && used.ino === named.ino) return false;
  // An editor replaces a file by a newer one, and a build deletes its folder. Neither hides a write.
  return used.isDirectory ? await hasEntries(mounted) : used.mtime! > named.mtime!;
}
