/** Divides the data of a replacement into areas, in each of which renames can replace all files. */
import { FleetError } from "@/src/base/errors.ts";
import { exists, LOST_AND_FOUND } from "../../disks/adapters/folders.ts";
import { isDirectory, isMountPoint, zoneOf } from "../../disks/adapters/path_facts.ts";
import { below, isStrictlyWithin, isWithin, textPath } from "../../disks/adapters/byte_paths.ts";
import type { Target, Targets } from "./targets.ts";
import { checkReplaceable, lockOf, readOnlyBelow } from "./read_only_paths.ts";
import { mountOf, mountsInside, readMounts } from "../../disks/adapters/mounts.ts";
import { foldersOf } from "./entries.ts";
import { OpenFolder } from "../../disks/adapters/open_folder.ts";
import { pacer } from "../../disks/adapters/pacer.ts";

export interface Area {
  /** The volume or folder that the area belongs to. */
  readonly name: string;
  /** The area's path below that data, such as `/uploads`. It is empty for the top. */
  readonly inner: string;
  /** The area's absolute path on this node. */
  readonly path: string;
  /** The path of its new data within the source. */
  readonly from: string;
  /** Identifies the zone. Renames work between paths with the same value. */
  readonly zone: string;
  /** The paths below the area that its replacement leaves alone, such as other areas. */
  readonly holes: readonly string[];
  /** Set for a read-only mount or snapshot, and for an entry with the attribute `+i`. It stays. */
  readonly isReadOnly: boolean;
}

type AreaWithoutHoles = Omit<Area, "holes">;

/**
 * Returns the areas of all targets, inner areas first. `keptLinks` are symbolic links that stay.
 * @param protectedPaths files that stay as they are, such as those of the backup repository
 * @param ofOtherApps folders that stay too, except for the targets inside them
 * @throws FleetError invalid
 */
export async function areasOf(
  { targets, keptLinks }: Pick<Targets, "targets" | "keptLinks">,
  signal: AbortSignal,
  protectedPaths: readonly string[] = [],
  ofOtherApps: readonly string[] = [],
): Promise<Area[]> {
  const isProtected = (path: string) => protectedPaths.some((outer) => isWithin(path, outer));
  // An inner target comes later, and so takes the areas that it shares with an outer one.
  const byPath = new Map<string, AreaWithoutHoles>();
  for (const target of targets.toSorted((a, b) => a.path.length - b.path.length)) {
    checkReplaceable(target.path);
    if (isProtected(target.path)) {
      throw new FleetError(
        "invalid",
        `${target.path} is a part of the backup repository: give the repository a folder of its own`,
      );
    }
    const staying = ofOtherApps.filter((path) => isStrictlyWithin(path, target.path));
    for (const area of await divide(target, signal)) {
      if (!staying.some((path) => isWithin(area.path, path))) byPath.set(area.path, area);
    }
  }
  const areas = [...byPath.values()].sort(innerFirst);
  const keptPaths = [...keptLinks, ...protectedPaths, ...ofOtherApps];
  return areas
    .filter((area) => !isProtected(area.path))
    .map((area) => ({ ...area, holes: holesOf(area, areas, keptPaths) }));
}

function innerFirst(a: AreaWithoutHoles, b: AreaWithoutHoles): number {
  if (a.path.length !== b.path.length) return b.path.length - a.path.length;
  return a.path < b.path ? -1 : 1;
}

/**
 * Divides one target. An area begins at each zone, at each read-only entry, and at each tree of the
 * source. The source's main tree is `target.from`. If it keeps subfolders in trees of their own,
 * `target.pieces` maps each subfolder's path below the data to its tree.
 */
async function divide(target: Target, signal: AbortSignal): Promise<AreaWithoutHoles[]> {
  const sourceTrees = Object.entries({ "": target.from, ...target.pieces })
    .map(([start, tree]) => ({ start, tree }))
    .sort((a, b) => b.start.length - a.start.length);
  const starts = [
    ...sourceTrees.map(({ start }) => start),
    ...await zonesBelow(target.path),
    ...await readOnlyBelow(target.path, signal),
  ];
  return starts.map((inner) => {
    // The deepest trees are first, so this finds the innermost tree that has the area's new data.
    const nearest = sourceTrees.find(({ start }) => isWithin(inner, start))!;
    const path = target.path + inner;
    return {
      name: target.name,
      inner,
      path,
      from: nearest.tree + below(nearest.start, inner),
      zone: zoneOf(path),
      isReadOnly: lockOf(path) !== undefined,
    };
  });
}

/** The other areas below `area`, on this node or in the source, and the paths that must stay. */
function holesOf(
  area: AreaWithoutHoles,
  areas: readonly AreaWithoutHoles[],
  keptPaths: readonly string[],
): string[] {
  const holes = new Set<string>();
  const addIfBelow = (top: string, path: string): void => {
    const hole = below(top, path);
    if (hole) holes.add(hole);
  };
  for (const other of areas) {
    addIfBelow(area.path, other.path);
    addIfBelow(area.from, other.from);
  }
  for (const path of keptPaths) addIfBelow(area.path, path);
  if (isMountPoint(area.path)) holes.add(`/${LOST_AND_FOUND}`);
  return [...holes];
}

/** The paths below `top` at which another zone begins. */
async function zonesBelow(top: string): Promise<string[]> {
  const mounts = readMounts();
  const innerMounts = mountsInside(mounts, top).filter((mount) => exists(mount.path));
  const mountPoints = innerMounts.map((mount) => below(top, mount.path)!);
  const hasBtrfs = [mountOf(mounts, top), ...innerMounts].some((mount) => mount.type === "btrfs");
  return hasBtrfs ? [...mountPoints, ...await btrfsZonesBelow(top)] : mountPoints;
}

/** The subvolumes and the outermost folders with `+C`. No mount table lists them. */
async function btrfsZonesBelow(top: string): Promise<string[]> {
  const found: string[] = [];
  // Each folder is listed before its entries, so the last folder one level up is the parent.
  const lastAtDepth: { device: number; isNoCow: boolean }[] = [];
  const pace = pacer();
  const folders = await foldersOf(top, { isLive: true });
  for (const inner of Object.keys(folders).map(textPath)) {
    await pace();
    // The folder is gone, or its name is not UTF-8.
    if (!isDirectory(top + inner)) continue;
    using folder = OpenFolder.at(top + inner);
    const depth = inner.split("/").length;
    const current = { device: Deno.statSync(top + inner).dev, isNoCow: folder.isNoCow };
    lastAtDepth[depth] = current;
    const parent = lastAtDepth[depth - 1] ?? current;
    const isSubvolume = current.device !== parent.device;
    const beginsNoCow = current.isNoCow && !parent.isNoCow;
    if (isSubvolume || beginsNoCow) found.push(inner);
  }
  return found;
}
