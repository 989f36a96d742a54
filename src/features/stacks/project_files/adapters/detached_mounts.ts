/**
 * Finds the detached mounts of this node's containers. It reads the container's side through
 * `/proc`.
 */
import { type EngineApi, engineFind } from "@/src/adapters/docker/engine.ts";
import type { Inspection } from "@/src/adapters/docker/inspection.ts";
import { fileKind } from "@/src/adapters/host/file_kind.ts";
import { statInTime } from "@/src/adapters/host/project_files.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { originalsOn } from "@/src/model/project_files/originals.ts";
import type { Task, TaskStatus } from "@/src/model/tasks/task.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import { type BoundPath, boundPaths, type DetachedMount } from "../model/stale_files.ts";
import { disksInside, type MountPoint, mountsOfProcess } from "./mount_points.ts";

const MAX_AT_ONCE = 8;
const MAX_REPORTED = 1_000;
/** The most symbolic links that Linux follows in one path. */
const MAX_LINKS = 40;
/** Deno gives a ctime in whole seconds. */
const CTIME_STEP_MS = 1_000;

interface LocalTask {
  readonly task: Task;
  readonly status: TaskStatus;
}

/**
 * Lists the detached mounts of the running tasks. The reason is `replaced` if the path has become
 * another file, and `copy` if the container has the cluster's stored copy instead of the project's
 * file. The engine is asked only about containers that seem to have such a mount.
 */
export async function detachedMounts(
  engine: EngineApi,
  tasks: readonly LocalTask[],
  signal: AbortSignal,
): Promise<DetachedMount[]> {
  const running = tasks.filter(({ status }) => status.State === "running");
  const hostMounts = await mountsOfProcess("self");
  const found = await runPool(
    running,
    { limit: MAX_AT_ONCE, signal },
    (local) => mountsOfTask(engine, local, hostMounts, signal),
  );
  return found.flat().slice(0, MAX_REPORTED);
}

/**
 * Finds the detached mounts of one task in two rounds. The first is cheap, and picks suspects with
 * the process id from the task's status, which can be outdated. The second examines these with the
 * process id that the engine has now.
 */
async function mountsOfTask(
  engine: EngineApi,
  { task, status }: LocalTask,
  hostMounts: readonly MountPoint[],
  signal: AbortSignal,
): Promise<DetachedMount[]> {
  const { ContainerID, PID } = status.ContainerStatus ?? {};
  const suspects: BoundPath[] = [];
  for (const path of boundPaths(task)) {
    const isSame = await areSame(`/proc/${PID}/root${path.target}`, path.source);
    if (!isSame || await missesDisk(PID ?? 0, path, hostMounts)) suspects.push(path);
  }
  if (suspects.length === 0 || !ContainerID) return [];
  const container = await engineFind<Inspection>(engine, `/containers/${ContainerID}/json`, signal);
  if (!container?.State.Running) return [];
  const { Pid } = container.State;
  const found: DetachedMount[] = [];
  for (const path of suspects) {
    const mount = { TaskID: task.ID, Target: path.target };
    if (isCopy(task, container, path)) found.push({ ...mount, Reason: "copy" });
    else if (await isReplaced(Pid, path) || await missesDisk(Pid, path, hostMounts)) {
      found.push({ ...mount, Reason: "replaced" });
    }
  }
  return found;
}

/** Whether the task should mount the project's own file, but the node has given it the copy. */
function isCopy(task: Task, container: Inspection, { source, target }: BoundPath): boolean {
  const hasOriginal = originalsOn(task.NodeID, task).some((file) => file.Target === target);
  const isMounted = container.Mounts
    ?.some((mount) => mount.Source === source && mount.Destination === target);
  return hasOriginal && !isMounted;
}

/** Whether two paths lead to one inode. False if one of them cannot be examined. */
async function areSame(first: string, second: string): Promise<boolean> {
  const infos = await Promise.all([statInTime(first), statInTime(second)]).catch(() => undefined);
  return infos !== undefined && isSameFile(...infos);
}

const isSameFile = (a: Deno.FileInfo, b: Deno.FileInfo): boolean =>
  a.dev === b.dev && a.ino === b.ino;

/**
 * Whether the mount's path has a new file that a restart would give the process without any loss.
 * False if the mount cannot be examined, as in a sandbox or on a file system that hangs.
 */
async function isReplaced(pid: number, { source, target, writes }: BoundPath): Promise<boolean> {
  try {
    const onNode = await examine(source);
    const root = `/proc/${pid}/root`;
    const mountPoint = await withoutLinks(root, target);
    if (!(await mountsOfProcess(pid)).some(({ path }) => path === mountPoint)) return false;
    const inContainer = await examine(root + mountPoint);
    return await isSuccessor(inContainer, onNode, writes);
  } catch {
    return false;
  }
}

/**
 * Whether the machine has mounted a disk or a network share inside a read-only folder, and the
 * process still sees an empty folder there. Writable folders are left to the node's check of a
 * task's data (`src/features/volumes/guard`).
 */
async function missesDisk(
  pid: number,
  { source, target, writes, isFlat }: BoundPath,
  hostMounts: readonly MountPoint[],
): Promise<boolean> {
  // A mount with `isFlat` leaves out the mounts inside its folder on purpose.
  if (writes || isFlat) return false;
  try {
    // This throws if the file system hangs, because `realPath` has no timeout.
    await statInTime(source);
    const disks = disksInside(hostMounts, await Deno.realPath(source));
    if (disks.length === 0) return false;
    const root = `/proc/${pid}/root`;
    const point = await withoutLinks(root, target);
    const inContainer = new Set((await mountsOfProcess(pid)).map(({ path }) => path));
    if (!inContainer.has(point)) return false;
    for (const disk of disks) {
      if (inContainer.has(point + disk)) continue;
      const { path } = await examine(root + point + disk);
      if (!await hasEntries(path)) return true;
    }
    return false;
  } catch {
    return false;
  }
}

interface ExaminedPath {
  readonly path: string;
  readonly info: Deno.FileInfo;
}

const examine = async (path: string): Promise<ExaminedPath> => ({
  path,
  info: await statInTime(path),
});

/**
 * Whether a container can change from `old` to `now` without losing anything that it has written.
 * False if both are the same file.
 * @param old the file or folder that the container has mounted
 * @param now the file or folder that is at the source path on the node
 * @param writes whether the mount is writable
 */
export async function isSuccessor(
  old: ExaminedPath,
  now: ExaminedPath,
  writes: boolean,
): Promise<boolean> {
  if (isSameFile(old.info, now.info)) return false;
  const isDeleted = old.info.nlink === 0;
  if (old.info.dev !== now.info.dev && !isDeleted) {
    // A disk was mounted or unmounted. This counts only if a read-only folder has gained content,
    // because the node's check of a task's data watches the writable folders.
    const areFolders = old.info.isDirectory && now.info.isDirectory;
    return !writes && areFolders && !await hasEntries(old.path) && await hasEntries(now.path);
  }
  if (old.info.isDirectory && now.info.isDirectory) {
    // An empty folder replaces nothing, and a writable folder with files may hold the only data.
    if (!await hasEntries(now.path)) return false;
    return !writes || !await hasEntries(old.path);
  }
  if (!old.info.isFile || !now.info.isFile) return false;
  if (!writes) return true;
  // The container has written to the old file after the new one was put in its place.
  const hasLaterWrites = Number(old.info.mtime) > Number(now.info.ctime) + CTIME_STEP_MS;
  // A database stays too, because the container can have the write-ahead log of the old one.
  return !hasLaterWrites && !(await fileKind(old.path)).isDatabase;
}

async function hasEntries(folder: string): Promise<boolean> {
  for await (const _ of Deno.readDir(folder)) return true;
  return false;
}

/**
 * Resolves the links of `target` inside `root`, such as /var/run, as the engine does before it
 * mounts.
 */
async function withoutLinks(root: string, target: string): Promise<string> {
  const rest = target.split("/");
  let path = "/";
  let links = 0;
  while (rest.length > 0 && links < MAX_LINKS) {
    const next = cleanPath(`${path}/${rest.shift()}`);
    const link = await Deno.readLink(root + next).catch(() => undefined);
    if (link === undefined || next === "/") {
      path = next;
      continue;
    }
    links++;
    if (link.startsWith("/")) path = "/";
    rest.unshift(...link.split("/"));
  }
  return path;
}
