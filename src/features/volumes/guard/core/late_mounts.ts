/**
 * Decides whether a task must wait for a disk or network share that held its folder before, and is
 * not mounted yet, as after a reboot. The node decides this alone, so the rule also covers folders
 * of which the leader has no record, such as those that tasks only read.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { dataMounts, isFolder, isInside, isScratch } from "@/src/model/data/task_data.ts";
import { VOLUMES_LABEL } from "@/src/model/data/volume.ts";
import type { Wait } from "@/src/model/tasks/wait.ts";
import { localMark } from "./data_refusals.ts";
import type { FolderRecord } from "./folder_record.ts";

/** What the machine shows of a folder that has lost a mount. */
export interface Remains {
  /** When the folder or one of its files last changed. Undefined if the folder has no file. */
  readonly changedMs: number | undefined;
  /** Whether the mount point still exists. That of a USB disk is deleted at the unmount. */
  readonly hasMountPoint: boolean;
  /** Whether the machine mounts something there at every boot. */
  readonly isInFstab: boolean;
  /** Whether the folder or mount point has the file `.fleet-local`, a person's "do not wait". */
  readonly isMarked: boolean;
}

/** The mount points that `/etc/fstab` lists for a folder, and on which nothing is mounted. */
export interface MissingMounts {
  /** Those at or above the folder. */
  readonly around: readonly string[];
  /** The disks of a mergerfs pool that holds the folder. The pool is mounted without them too. */
  readonly ofPool: readonly string[];
}

/**
 * The bind-mounted folders whose disks a task waits for. Caches and temporary folders are left out,
 * and so is every folder of a service that may start anywhere without its data.
 */
export function awaitedFolders(task: Task): string[] {
  if (ownLabel(task.ServiceAnnotations?.Labels, VOLUMES_LABEL) === "anywhere") return [];
  const folders = (task.Spec.ContainerSpec?.Mounts ?? []).filter(missesLateMounts)
    .flatMap((mount) => dataOfSingleMount(task, mount))
    .filter((mount) => isFolder(mount.name) && !isScratch(mount))
    .map(({ name }) => name);
  return [...new Set(folders)];
}

/**
 * The data behind one mount, as if the task had no other. Among all mounts, a folder inside another
 * would be left out, although it can be a link to another disk.
 */
const dataOfSingleMount = (task: Task, mount: Mount) =>
  dataMounts({ ...task, Spec: { ContainerSpec: { Mounts: [mount] } } });

/** With propagation, a later mount reaches the container. The task may even make that mount. */
const missesLateMounts = ({ BindOptions }: Mount): boolean =>
  !/shared|slave/.test(BindOptions?.Propagation ?? "");

/** Whether a task must wait until `point` is mounted again. */
export function isAwaited(record: FolderRecord, point: string, remains: Remains): boolean {
  if (remains.isMarked) return false;
  if (isInside(point, record.traits.Path)) return isInnerMountAwaited(remains);
  return isOuterMountAwaited(record, remains);
}

/**
 * A mount inside the folder is awaited only if the folder has no other files. A backup tool that
 * reads all projects must not wait for the disk of one of them.
 */
const isInnerMountAwaited = ({ hasMountPoint, changedMs }: Remains): boolean =>
  hasMountPoint && changedMs === undefined;

/**
 * A mount at or above the folder is expected back if the folder has no files without it, or if the
 * machine mounts it at every boot.
 */
function isOuterMountAwaited(record: FolderRecord, { changedMs, isInFstab }: Remains): boolean {
  const hasNoFiles = changedMs === undefined;
  if (hasNoFiles || isInFstab) return true;
  // Files older than the mount were only hidden beneath it. Newer files have taken its place.
  return changedMs < record.sinceMs;
}

export function waitsForLateMount(folder: string, point: string): Wait {
  const mark = shellWord(localMark(point));
  return {
    Kind: "data-unmounted",
    Problem: `waits for ${folder}, because ${point} is not mounted`,
    Ways: [{
      Text:
        `mount it on the task's node, or to start without it, run there: install -D /dev/null ${mark}`,
    }],
  };
}
