/**
 * Finds the mounts by which containers reach some volumes or folders: a mount of the data itself,
 * or of a folder inside or around it.
 */
import { cleanPath, isDataName, isFolder, overlaps } from "@/src/model/data/task_data.ts";
import type { EngineVolumes, LocalVolume } from "./engine_volumes.ts";
import { type MountPoint, readMounts, resolvePath } from "../../disks/adapters/mounts.ts";
import type { ListedContainer, ListedMount } from "@/src/adapters/docker/inspection.ts";

/** A container's mount of some data, or of a folder inside or around it. */
export interface Reach {
  /** The mount's source, without links. */
  readonly path: string;
  /** The mount's path in the container. */
  readonly target: string;
  readonly writes: boolean;
  /** The data's path in the container. Set only if the mount is a folder above the data. */
  readonly within?: string;
}

/** For each container, the mounts by which it reaches the data. */
export async function reachesByContainer(
  engine: EngineVolumes,
  data: readonly LocalVolume[],
  withStopped: boolean,
  signal: AbortSignal,
): Promise<Map<ListedContainer, Reach[]>> {
  const containers = await engine.containers(withStopped, signal);
  const volumes = data.some(({ isBound }) => isBound) ? await engine.list(signal) : [];
  const search = { data, volumes, hostMounts: readMounts() };
  const found = new Map<ListedContainer, Reach[]>();
  for (const container of containers) {
    const reaches: Reach[] = [];
    for (const mount of container.Mounts ?? []) reaches.push(...await reachesOf(mount, search));
    found.set(container, reaches);
  }
  return found;
}

interface ReachSearch {
  readonly data: readonly LocalVolume[];
  /** The engine's volumes. They are listed only if `data` has a folder that a person has chosen. */
  readonly volumes: readonly LocalVolume[];
  readonly hostMounts: MountPoint[];
}

/** One entry for each volume or folder of `data` that a container's mount reaches. */
async function reachesOf(mount: ListedMount, search: ReachSearch): Promise<Reach[]> {
  const { data, volumes, hostMounts } = search;
  const writes = mount.RW !== false;
  const target = cleanPath(mount.Destination ?? "");
  const sameVolume = mount.Type === "volume" && data.find(({ name }) => name === mount.Name);
  if (sameVolume) return [{ path: sameVolume.folder, target, writes }];

  const source = mountedFolder(mount, volumes);
  if (!isFolder(source)) return [];
  const path = await realPathOrGiven(source, hostMounts);
  // Mounts of system paths such as `/` do not count.
  if (!isDataName(path)) return [];
  return data.filter(({ folder }) => overlaps(folder, path)).map(({ folder }) => {
    // This is empty unless the mount is around the data.
    const subpath = folder.slice(path.length);
    if (subpath === "") return { path, target, writes };
    return { path, target, writes, within: cleanPath(mount.Destination + subpath) };
  });
}

/** The host's folder behind a bind mount or a volume with `o=bind`. Empty for other mounts. */
function mountedFolder(mount: ListedMount, volumes: readonly LocalVolume[]): string {
  if (mount.Type === "bind") return mount.Source ?? "";
  return volumes.find(({ name, isBound }) => isBound && name === mount.Name)?.folder ?? "";
}

/** The path without links, or the given path if it cannot be resolved. */
export const realPathOrGiven = (path: string, mounts: MountPoint[]): Promise<string> =>
  resolvePath(path, mounts).then((resolved) => resolved.path, () => path);
