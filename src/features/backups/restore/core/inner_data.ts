/**
 * Finds the folders of other apps inside a restored folder, as in that of a file manager. A restore
 * leaves them as they are.
 */
import { currentUses, stackOfUse } from "@/src/core/data/location/current_data.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { isFolder, isInside } from "@/src/model/data/task_data.ts";
import type { VolumePlace, VolumeUser } from "@/src/model/data/volume.ts";
import type { View } from "@/src/model/view.ts";
import { versionsInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import type { InnerFolder } from "@/src/features/volumes/replace/model/replacement.ts";
import { dataParts } from "../../records/model/project_parts.ts";

type Part = Pick<StackPart, "Name" | "NodeID" | "Slots">;

/** A folder of the app `owner`. `path` has no links. */
interface OwnedFolder {
  readonly path: string;
  readonly owner: string;
  readonly isLost: boolean;
}

export interface FolderOfOtherApp extends OwnedFolder, Omit<InnerFolder, "isLost"> {
  readonly nodeId: string;
}

/**
 * The data folders and the project folders of other apps inside the restored `parts`.
 * @param stack the stack that is restored as a whole. Without it, only the parts' slots are own.
 */
export function foldersOfOtherApps(
  view: View,
  parts: readonly Part[],
  stack?: string,
): FolderOfOtherApp[] {
  const isOwn = (use: VolumeUser): boolean =>
    parts.some(({ Slots }) => Slots.includes(use.Slot)) ||
    (stack !== undefined && stackOfUse(view, use) === stack);
  const byNode = Map.groupBy(parts.filter(({ Name }) => isFolder(Name)), ({ NodeID }) => NodeID);
  return [...byNode].flatMap(([nodeId, onNode]) => {
    const names = onNode.map(({ Name }) => Name);
    const data = dataFolders(view, nodeId, names, isOwn);
    // A stack's project parts have no places that could tell of a loss.
    const withPlaces = (stack === undefined ? onNode : dataParts(onNode)).map(({ Name }) => Name);
    const projects = projectFolders(view, nodeId, withPlaces, { isOwn, stack });
    const folders = [...data, ...projects].sort((a, b) => a.path < b.path ? -1 : 1);
    return names.flatMap((name) => {
      const outer = placeOn(view.get("volume", name), nodeId)?.Path ?? name;
      return folders.filter(({ path }) => isInside(path, outer))
        .map((folder) => ({ ...folder, nodeId, name, inner: folder.path.slice(outer.length) }));
    });
  });
}

/** Data whose disk is only away may still be there. */
const isLost = ({ GoneAt, Unmounted, DiskFailed }: VolumePlace): boolean =>
  GoneAt !== undefined && !Unmounted && !DiskFailed;

/** The node's folders that are the data of other slots only, also while their services are down. */
function dataFolders(
  view: View,
  nodeId: string,
  restored: readonly string[],
  isOwn: (use: VolumeUser) => boolean,
): OwnedFolder[] {
  return [...view.all("volume")].flatMap((volume) => {
    const place = placeOn(volume, nodeId);
    if (!place || !isFolder(volume.ID) || restored.includes(volume.ID)) return [];
    const uses = currentUses(view, volume, nodeId);
    if (uses.length === 0 || uses.some(isOwn)) return [];
    const owner = serviceOfSlot(uses[0]!.Slot);
    return { path: place.Path ?? volume.ID, owner, isLost: isLost(place) };
  });
}

/**
 * The folders from which other stacks were deployed. After a loss of the restored data, such a
 * folder has only what other restores have written, so it must get its remaining files.
 */
function projectFolders(
  view: View,
  nodeId: string,
  restored: readonly string[],
  { isOwn, stack }: { isOwn: (use: VolumeUser) => boolean; stack: string | undefined },
): OwnedFolder[] {
  const places = restored.map((name) => placeOn(view.get("volume", name), nodeId));
  if (places.some((place) => !place || isLost(place))) return [];
  const ownStacks = places.flatMap((place) => place!.Users ?? []).filter(isOwn)
    .map((use) => stackOfUse(view, use));
  const projects = versionsInUse(view).flatMap(({ Stack: owner, Folder }) =>
    Folder?.Origin?.IsTrusted && Folder.Origin.Node === nodeId
      ? { path: Folder.Path, owner, isLost: false }
      : []
  );
  // Several stacks can be deployed from one folder.
  const ownProjects = projects.filter(({ owner }) => owner === stack || ownStacks.includes(owner));
  const ownPaths = [...restored, ...ownProjects.map(({ path }) => path)];
  return projects.filter(({ path }) => !ownPaths.some((own) => isInside(`${own}/`, path)));
}

/** The folders from which stacks were deployed, and that contain some of the data `names`. */
export function projectsAround(view: View, names: readonly string[]): string[] {
  const folders = versionsInUse(view)
    .flatMap(({ Folder }) => Folder?.Origin?.IsTrusted ? Folder.Path : []);
  return [...new Set(folders)].filter((folder) => names.some((name) => isInside(name, folder)));
}

/** One sentence for each outermost folder that stays. */
export function innerDataWarnings(folders: readonly FolderOfOtherApp[]): string[] {
  const staying = folders.filter(({ isLost }) => !isLost);
  const outermost = staying.filter(({ path, nodeId }) =>
    !staying.some((other) => other.nodeId === nodeId && isInside(path, other.path))
  );
  const byPath = Map.groupBy(outermost, ({ path }) => path);
  return [...byPath].map(([path, [folder]]) =>
    `${path} belongs to ${folder!.owner}, and stays as it is`
  );
}
