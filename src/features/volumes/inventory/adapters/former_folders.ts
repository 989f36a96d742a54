/**
 * Detects a running container that has kept its folder after a `mount` or `mv` gave the path
 * another one. A backup or a move of the path would lack what the container writes.
 */
import { isInside } from "@/src/model/data/task_data.ts";
import { hasEntries } from "../../disks/adapters/folders.ts";
import {
  hasServer,
  mountOf,
  type MountPoint,
  mountsInside,
  parseMounts,
  pathsOf,
  readMounts,
  resolvePath,
  withMountTimeout,
} from "../../disks/adapters/mounts.ts";

/** Deno gives a ctime in whole seconds. */
const CTIME_STEP_MS = 1_000;

/**
 * Whether the process has files at its mount that `source` no longer leads to. False if the
 * process cannot be examined, as in a sandbox or after its end.
 * @param given the mount's path in the container
 * @param source the mount's path on the host, without symbolic links
 */
export async function hasFormerFiles(pid: number, given: string, source: string): Promise<boolean> {
  const containerMounts = parseMounts(
    await Deno.readTextFile(`/proc/${pid}/mountinfo`).catch(() => ""),
  );
  const root = `/proc/${pid}/root`;
  // The engine follows the image's links, such as /var/run.
  const { path: target } = await resolvePath(given, [], undefined, root)
    .catch(() => ({ path: given }));
  const [containerMount, second] = containerMounts.filter((mount) => mount.path === target);
  // A second mount at the target is the container's own work.
  if (!containerMount || second) return false;
  const mounts = readMounts();
  // With a volume's `subpath`, the container has only a part of the source.
  const hostPaths = pathsOf(mounts, containerMount);
  const path = hostPaths.find((hostPath) => isInside(hostPath, source)) ?? source;
  const { type, device } = mountOf(mounts, path);
  // If a network or FUSE file system, such as mergerfs, is mounted again, it gets a new device
  // number. Both mounts still show the same files.
  const isRemounted = hasServer(type) && type === containerMount.type &&
    device !== containerMount.device;
  if (isRemounted) return false;
  // The host may also have mounted disks inside the folder that the container does not see. So the
  // folder itself ("") is compared, and then each of these mount points.
  const unseenDisks = innerDisks(mounts, path)
    .filter((subpath) => !isBehindInnerMount(containerMounts, target, subpath));
  for (const subpath of ["", ...unseenDisks]) {
    const compare = () => hasHiddenWrites(root + target + subpath, path + subpath);
    if (await withMountTimeout(path + subpath, compare).catch(() => false)) return true;
  }
  return false;
}

/** The local disks that the host has mounted inside a folder, as paths below it, such as `/db`. */
function innerDisks(hostMounts: MountPoint[], folder: string): string[] {
  return mountsInside(hostMounts, folder)
    .filter(({ type }) => type !== "autofs" && !hasServer(type))
    .map(({ path }) => path.slice(folder.length));
}

/** Whether the container has a further mount inside `target`, at or above this path. */
function isBehindInnerMount(
  containerMounts: MountPoint[],
  target: string,
  subpath: string,
): boolean {
  return mountsInside(containerMounts, target)
    .some(({ path }) => isInside(`${target}${subpath}/`, path));
}

/** Whether the container's file or folder is not the host's, and has writes that the host lacks. */
async function hasHiddenWrites(containerPath: string, hostPath: string): Promise<boolean> {
  const [inContainer, onHost] = await Promise.all([
    Deno.lstat(containerPath),
    Deno.lstat(hostPath),
  ]);
  if (inContainer.dev === onHost.dev && inContainer.ino === onHost.ino) return false;
  // A build can delete its folder and create it again. The empty old folder hides no write.
  if (inContainer.isDirectory) return await hasEntries(containerPath);
  // An editor or rsync replaces a file, even by an older one. Only writes after that are hidden.
  // If the container's file has no name any more, the ctime of the host's file dates the exchange.
  const isDeleted = inContainer.nlink === 0;
  const replacedMs = isDeleted ? Number(onHost.ctime) + CTIME_STEP_MS : Number(onHost.mtime);
  return Number(inContainer.mtime) > replacedMs;
}
