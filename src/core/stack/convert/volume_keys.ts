/** The keys under which the anonymous volumes of a service's containers are listed. */
import type { Replica } from "../../../model/data/replica_volumes.ts";

/**
 * Names of volumes by their paths in the container. The key `2:/data` is for the volume of another
 * replica than the first.
 */
export type VolumesByPath = Readonly<Record<string, string>>;

export const volumeKey = (replica: Replica, path: string): string =>
  String(replica) === "1" ? path : `${replica}:${path}`;

export function keyParts(key: string): { readonly replica: string; readonly path: string } {
  const [, replica = "1", path = key] = /^([^/:]+):(.*)$/s.exec(key) ?? [];
  return { replica, path };
}

/** The volumes at one path of a service's containers. */
export interface VolumesAtPath {
  readonly first: string | undefined;
  /** By replica. Undefined if there are none. */
  readonly others: Readonly<Record<string, string>> | undefined;
}

export function groupedByPath(volumes: VolumesByPath): Map<string, VolumesAtPath> {
  const listed = Object.entries(volumes).map(([key, name]) => ({ ...keyParts(key), name }));
  const grouped = new Map<string, VolumesAtPath>();
  for (const [path, atPath] of Map.groupBy(listed, ({ path }) => path)) {
    const others = atPath.filter(({ replica }) => replica !== "1")
      .map(({ replica, name }) => [replica, name]).sort();
    const first = volumes[path];
    grouped.set(path, {
      first,
      others: others.length > 0 ? Object.fromEntries(others) : undefined,
    });
  }
  return grouped;
}

/** The reverse of {@link groupedByPath}, for one path. */
export const keyedVolumes = (
  path: string,
  first: string,
  others: VolumesAtPath["others"] = {},
): [key: string, name: string][] =>
  Object.entries({ 1: first, ...others }).map((
    [replica, name],
  ) => [volumeKey(replica, path), name]);
