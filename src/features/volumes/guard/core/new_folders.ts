/**
 * Decides which missing folders of a task's bind mounts the node creates before a start. Docker
 * Compose creates every missing folder, and Swarm none. fleet creates only those whose files were
 * never meant to last, so that an empty new folder never hides a loss.
 */
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { cleanPath, isDataName, isFolder, isScratch } from "@/src/model/data/task_data.ts";
import type { NewFolder } from "../../disks/new_folder.model.ts";

/** Devices, sockets and removable media come by other means, and a folder would be in their way. */
const NOT_A_FOLDER = /^\/(dev(?!\/shm\/)|run\/media)\/|\.sock(et)?$|\{\{/;

/**
 * The folders to create if they are missing. A Swarm service gets only those last seen on RAM.
 * @param wasOnRam whether the node has last seen a folder on a RAM disk
 */
export function newFoldersOf(task: Task, wasOnRam: (path: string) => boolean): NewFolder[] {
  const isCompose = followsCompose(task.ServiceAnnotations?.Labels);
  return (task.Spec.ContainerSpec?.Mounts ?? []).flatMap((mount): NewFolder[] => {
    const { Type = "bind", Source = "", Target: target = "", ReadOnly } = mount;
    if (Type !== "bind" || !isFolder(Source)) return [];
    const path = cleanPath(Source);
    // The folder's files are known to be temporary, so it does not matter which disk has it now.
    const isTemporary = wasOnRam(path) || (isCompose && isCache(path, target));
    if (isTemporary && !ReadOnly) return [{ path, isOnAnyDisk: true }];
    // Any other folder may have had lasting files, unless its path turns out to be on a RAM disk.
    if (isCompose && !NOT_A_FOLDER.test(path)) return [{ path, isOnAnyDisk: false }];
    return [];
  });
}

/** Whether an ordinary folder is mounted as a cache or temporary folder, such as `/tmp`. */
function isCache(path: string, target: string): boolean {
  // `isDataName` rules out sockets and the system's own paths.
  const isOrdinaryFolder = isDataName(path);
  return isOrdinaryFolder && isScratch({ target });
}
