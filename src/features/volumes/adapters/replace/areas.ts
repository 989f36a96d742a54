/** Divides data into areas. An area is a tree within one zone, so renames can replace its files. */
import { FleetError } from "../../../../base/errors.ts";
import { exists, LOST_AND_FOUND } from "../folders.ts";
import { mountOf, mountsInside, readMounts } from "../mounts.ts";
import { foldersOf } from "./entries.ts";
import { OpenFolder } from "./open_folder.ts";
import { isDirectory, isMountPoint, nearestFolder, zoneOf } from "./places.ts";
import { below, textPath } from "../reading/byte_paths.ts";
import type { Targets } from "./targets.ts";
import { pacer } from "./pacer.ts";

export interface Area {
  /** The volume or folder that it belongs to. */
  readonly name: string;
  /** Its path below that data. It is empty for the top. */
  readonly inner: string;
  readonly path: string;
  /** Its path within the source. */
  readonly from: string;
  readonly zone: string;
  /** The paths below it that its replacement leaves alone, such as other areas. */
  readonly holes: readonly string[];
}

/** @throws FleetError invalid if no rename can replace the data at this path */
export function checkReplaceable(path: string): void {
  const mounts = [
    ...isMountPoint(path) ? [path] : [],
    ...mountsInside(readMounts(), path).map((m) => m.path),
  ];
  const file = mounts.find((mount) => exists(mount) && !isDirectory(mount));
  if (file) {
    throw new FleetError("invalid", `${path} cannot be replaced: unmount the file ${file} first`);
  }
  if (isReadOnly(path)) {
    throw new FleetError("invalid", `${path} is on a read-only disk: mount it writable`);
  }
}

function isReadOnly(path: string): boolean {
  using folder = OpenFolder.at(nearestFolder(path));
  return folder.isReadOnly;
}

/** Inner areas come first. Read-only ones, such as snapshots, are only holes. */
export async function areasOf(
  { targets, keptLinks }: Pick<Targets, "targets" | "keptLinks">,
): Promise<Area[]> {
  const byPath = new Map<string, Omit<Area, "holes">>();
  for (
    const { name, path: top, from: tree, pieces = {} } of targets.toSorted((a, b) =>
      a.path.length - b.path.length
    )
  ) {
    checkReplaceable(top);
    const trees = Object.entries({ "": tree, ...pieces }).sort(([a], [b]) => b.length - a.length);
    for (const inner of [...trees.map(([inner]) => inner), ...await zonesBelow(top)]) {
      const [start, piece] = trees.find(([start]) => below(start, inner) !== undefined)!;
      const path = top + inner;
      byPath.set(path, {
        name,
        inner,
        path,
        from: piece + below(start, inner),
        zone: zoneOf(path),
      });
    }
  }
  const all = [...byPath.values()].sort((a, b) =>
    b.path.length - a.path.length || (a.path < b.path ? -1 : 1)
  );
  return all.filter(({ path }) => !isReadOnly(path)).map((area) => {
    const holes = [
      ...all.flatMap(({ path, from }) => [below(area.path, path), below(area.from, from)]),
      ...keptLinks.map((link) => below(area.path, link)),
      isMountPoint(area.path) ? `/${LOST_AND_FOUND}` : "",
    ];
    return { ...area, holes: [...new Set(holes.flatMap((hole) => hole || []))] };
  });
}

/** The mounts, subvolumes and outermost folders with `+C` below a path. */
async function zonesBelow(top: string): Promise<string[]> {
  const mounts = readMounts();
  const inside = mountsInside(mounts, top).filter(({ path }) => exists(path));
  const found = inside.map(({ path }) => below(top, path)!);
  if (![mountOf(mounts, top), ...inside].some(({ type }) => type === "btrfs")) return found;
  const parents: { dev: number; isNoCow: boolean }[] = [];
  const pace = pacer();
  for (const inner of Object.keys(await foldersOf(top, { isLive: true })).map(textPath)) {
    await pace();
    // The folder is gone, or its name is no UTF-8.
    if (!isDirectory(top + inner)) continue;
    using folder = OpenFolder.at(top + inner);
    const depth = inner.split("/").length;
    const own = parents[depth] = { dev: Deno.statSync(top + inner).dev, isNoCow: folder.isNoCow };
    const parent = parents[depth - 1] ?? own;
    if (own.dev !== parent.dev || (own.isNoCow && !parent.isNoCow)) found.push(inner);
  }
  return found;
}
