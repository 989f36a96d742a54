/**
 * Reads and merges a stack's list of data, which says which volume or folder each open mount means:
 * an anonymous volume has no name, and `./data` depends on the project's folder. With the list,
 * later deployments mount the same data.
 */
import {
  groupedByPath,
  keyedVolumes,
  mountsOf,
  pathOf,
  volumeName,
  type VolumesByPath,
} from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { StackData } from "../model/stack.ts";

export const MAX_ENTRIES = 1_000;
/** How many earlier paths of a folder an entry remembers. */
const MAX_EARLIER = 20;

export const isFolderEntry = ({ Source }: StackData): boolean => Source.startsWith("/");

/**
 * The names that the list has for a service's anonymous volumes, by their paths in the container.
 * The first entry for a path counts.
 */
export function listedVolumes(data: readonly StackData[], service: string): VolumesByPath {
  const entries = data.filter((entry) => entry.Service === service && !isFolderEntry(entry));
  const byPath = new Map(entries.toReversed().map((entry) => [entry.Target, entry]));
  return Object.fromEntries(
    [...byPath].flatMap(([path, { Source, Replicas }]) => keyedVolumes(path, Source, Replicas)),
  );
}

/** The entries of the list for a service's volumes. */
export const volumeEntries = (Service: string, volumes: VolumesByPath): StackData[] =>
  [...groupedByPath(volumes)].map(([Target, { first, others }]) => ({
    Service,
    Target,
    Source: first ?? volumeName({ Name: Service }, Target),
    ...(others && { Replicas: others }),
  }));

/** Keeps one entry for each mount. `entries` must be sorted newest first. */
export function newestForEachMount(entries: readonly StackData[]): StackData[] {
  const byMount = Map.groupBy(
    entries,
    (entry) => JSON.stringify([entry.Service, entry.Target, entry.Path, isFolderEntry(entry)]),
  );
  return [...byMount.values()].slice(0, MAX_ENTRIES).map(mergedEntry);
}

/**
 * The newest entry of one mount. For a folder of the project, which has a `Path` such as `./data`,
 * the result lists the older entries' sources in `Earlier`.
 */
function mergedEntry(entries: readonly StackData[]): StackData {
  const { Earlier: _earlier, ...newest } = entries[0]!;
  if (newest.Path === undefined) return newest;
  const sources = new Set(entries.flatMap(({ Source, Earlier = [] }) => [Source, ...Earlier]));
  const [_currentSource, ...earlierSources] = sources;
  const Earlier = earlierSources.slice(0, MAX_EARLIER);
  return Earlier.length > 0 ? { ...newest, Earlier } : newest;
}

/** Maps each folder that `spec` mounts from an earlier path to the path that the folder has now. */
export function movedFolders(spec: ServiceSpec, data: readonly StackData[]): Map<string, string> {
  const moved = new Map<string, string>();
  for (const mount of mountsOf(spec)) {
    const entries = data.filter(({ Service, Target }) =>
      Service === spec.Name && Target === pathOf(mount)
    );
    const isCurrent = entries.some(({ Source, Path }) => Path && Source === mount.Source);
    if (isCurrent) continue;
    const current = entries.find(({ Earlier }) => Earlier?.includes(mount.Source ?? ""));
    if (current) moved.set(mount.Source!, current.Source);
  }
  return moved;
}
