/** Reads the mounts of the machine and of containers, without touching their file systems. */
import { isInside } from "@/src/model/data/task_data.ts";

/** The system, the engine and ZFS make these mounts by themselves, so they are nobody's disks. */
const AUTOMATIC_TYPE = /^(overlay|nsfs|squashfs|proc|sysfs|tmpfs|dev(pts|tmpfs)|cgroup)/;
/** Snapshots of ZFS, the engine's volumes, and paths with the id of a container or a layer. */
const AUTOMATIC_PATH = /\/\.zfs\/|\/volumes\/[^/]+\/_data$|[0-9a-f]{64}/;

export interface MountPoint {
  readonly path: string;
  readonly type: string;
}

/**
 * Parses `mountinfo`, see proc(5). The fifth field of a line is the mount point, in which a space
 * is written as `\040`. Optional fields begin at the seventh and end with `-`. The type follows.
 */
export async function mountsOfProcess(pid: number | "self"): Promise<MountPoint[]> {
  const lines = (await Deno.readTextFile(`/proc/${pid}/mountinfo`)).split("\n").filter(Boolean);
  const unescaped = (_: string, octal: string) => String.fromCharCode(parseInt(octal, 8));
  return lines.map((line) => {
    const fields = line.split(" ");
    const path = (fields[4] ?? "").replace(/\\([0-7]{3})/g, unescaped);
    return { path, type: fields[fields.indexOf("-", 6) + 1] ?? "" };
  });
}

/**
 * The disks and network shares that are mounted inside `folder`. The paths are relative to it: a
 * disk at `/srv/media/films` is `/films` for the folder `/srv/media`.
 * @param folder a path without symbolic links
 */
export const disksInside = (mounts: readonly MountPoint[], folder: string): string[] =>
  mounts.filter(({ path, type }) =>
    isInside(path, folder) && !AUTOMATIC_TYPE.test(type) && !AUTOMATIC_PATH.test(path)
  ).map(({ path }) => path.slice(folder.length));
