/**
 * Recognises the old path of a folder that a person has moved together with its project. Lists and
 * backups leave that path out. Its record stays, so a task that mounts the path again, as after
 * `fleet service rollback`, still waits for the data and does not start empty.
 */
import { isFolder } from "@/src/model/data/task_data.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import type { View } from "@/src/model/view.ts";
import { stackLookups } from "../jobs/stack_lookups.model.ts";

/** Whether nothing is left at this path on the place's node, and all its apps have moved on. */
export function isFormerFolder(view: View, volume: Volume, place: VolumePlace): boolean {
  // With `Unmounted`, `DiskFailed` or `Other`, the path may still have files.
  const mayHaveFiles = place.Unmounted || place.DiskFailed || place.Other;
  const isVacant = place.GoneAt !== undefined && !mayHaveFiles;
  if (!isFolder(volume.ID) || !isVacant) return false;
  const hasCopiesOrPlan = !!(volume.Copies?.length || volume.CopyPlan || volume.BackupPlan);
  if (hasCopiesOrPlan || servicesMounting(view, volume.ID).length > 0) return false;
  const stacks = new Set(place.Users?.map(({ Stack = "" }) => Stack));
  return stacks.size > 0 && [...stacks].every((stack) => {
    if (hasChangedFolder(view, stack, volume.ID)) return true;
    const hasVersion = stackLookups(view)?.hasVersion(view, stack);
    return !hasVersion && isAtAnotherPath(view, stack, volume.ID, place);
  });
}

/** Whether a path of the project, such as `./data`, has meant `folder`, and none does now. */
function hasChangedFolder(view: View, stack: string, folder: string): boolean {
  const mounts = stackLookups(view)?.mountsOf(view, stack) ?? [];
  const listed = mounts.filter(({ Path }) => Path !== undefined);
  // The list has the newest entries first, and also keeps those of removed services.
  const current = [...Map.groupBy(listed, ({ Path }) => Path).values()].map(([newest]) => newest!);
  if (current.some(({ Source }) => Source === folder)) return false;
  return listed.some(({ Earlier }) => Earlier?.includes(folder));
}

/**
 * Whether another stack uses the same folder at another path. A rename keeps a folder's creation
 * time, its `Birth`. Folders that were made together can share that time, so the last part of the
 * path must be equal too.
 */
function isAtAnotherPath(view: View, stack: string, folder: string, old: VolumePlace): boolean {
  if (old.Birth === undefined) return false;
  const ending = folder.slice(folder.lastIndexOf("/"));
  const isSameFolder = ({ NodeID, Birth, GoneAt, Users = [] }: VolumePlace) =>
    NodeID === old.NodeID && Birth === old.Birth && !GoneAt &&
    Users.some(({ Stack }) => Stack !== stack);
  return [...view.all("volume")]
    .some(({ ID, Places }) => ID.endsWith(ending) && Places.some(isSameFolder));
}
