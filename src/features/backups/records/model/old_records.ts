/**
 * Converts the snapshots of earlier releases when they are read. A volume with `o=bind` is another
 * name for a folder, and 0.2.0 saved the folder under that name if a person had used it.
 */
import { isFolder } from "@/src/model/data/task_data.ts";
import type { Snapshot } from "./snapshot.ts";

type FolderByVolume = ReadonlyMap<string, string>;

/** Undefined asks for the whole list, because a bound folder can be there under either name. */
export function nameToList(name: string | undefined, bound: FolderByVolume): string | undefined {
  return bound.values().some((folder) => folder === name) ? undefined : name;
}

/** Gives each snapshot of one bound volume the name of its folder. */
export function withFolderNames(snapshots: readonly Snapshot[], bound: FolderByVolume): Snapshot[] {
  return snapshots.map((snapshot) => {
    const folder = snapshot.With?.length ? undefined : bound.get(snapshot.Volume);
    return folder === undefined ? snapshot : { ...snapshot, Volume: folder };
  });
}

/** A snapshot's only part, if it is a volume that can stand for the folder `name`. */
export function partUnderVolumeName<Part extends { readonly name: string }>(
  parts: readonly Part[],
  name: string,
): Part | undefined {
  return isFolder(name) && parts.length === 1 && !isFolder(parts[0]!.name) ? parts[0] : undefined;
}
