/**
 * Finds the paths that no rename can replace, even as root: read-only mounts, entries with the
 * immutable attribute `+i`, and files that are mount points.
 */
import { basename, dirname } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { mountsInside, readMounts } from "../../disks/adapters/mounts.ts";
import { OpenFolder } from "../../disks/adapters/open_folder.ts";
import { isDirectory, isMountPoint, nearestFolder } from "../../disks/adapters/path_facts.ts";
import { bytePath, textPath } from "../../disks/adapters/byte_paths.ts";
import { find, IS_WORK } from "../../disks/adapters/walk.ts";

/** Each read-only entry becomes an argument of the programs that list the data. */
const MAX_READ_ONLY = 1_000;

/** @throws FleetError invalid if no rename can replace the data at this path */
export function checkReplaceable(path: string): void {
  const ownMount = isMountPoint(path) ? [path] : [];
  const innerMounts = mountsInside(readMounts(), path).map((mount) => mount.path);
  const file = [...ownMount, ...innerMounts].find((mount) => exists(mount) && !isDirectory(mount));
  if (file) {
    throw new FleetError("invalid", `${path} cannot be replaced: unmount the file ${file} first`);
  }
  const nearest = exists(path) ? path : nearestFolder(path);
  const lock = lockOf(nearest);
  if (lock === "disk") {
    throw new FleetError("invalid", `${path} is on a read-only disk: mount it writable`);
  }
  if (lock === "attribute") {
    throw new FleetError(
      "invalid",
      `${nearest} is immutable: mount the disk that belongs there, or run chattr -i on it`,
    );
  }
}

/** The outermost entries below a path that no rename can move. @throws FleetError invalid */
export async function readOnlyBelow(top: string, signal: AbortSignal): Promise<string[]> {
  // These are arguments of `find`. Work folders are fleet's hidden folders for new and old files.
  const skipWorkFolders = [...IS_WORK, "-prune", "-o"];
  const printUnwritable = ["-type", "f,d", "!", "-writable", "-prune", "-printf", "/%P\\0"];
  const found: string[] = [];
  await find([bytePath(top)], [...skipWorkFolders, ...printUnwritable], signal, (line) => {
    const inner = textPath(line);
    if (found.length > MAX_READ_ONLY || inner === "/" || !exists(top + inner)) return;
    // A network share can deny root the right to write, and still let it rename.
    if (lockOf(top + inner)) found.push(inner);
  });
  if (found.length <= MAX_READ_ONLY) return found;
  throw new FleetError(
    "invalid",
    `${top} has more than ${MAX_READ_ONLY} read-only mounts or immutable files: unmount them, or run chattr -R -i on it`,
  );
}

/**
 * Why not even root can change the path: `disk` for a read-only disk, and `attribute` for an
 * immutable entry. Undefined if root can change it.
 */
export function lockOf(path: string): ReturnType<OpenFolder["lockOf"]> {
  const isFile = exists(path) && Deno.lstatSync(path).isFile;
  using folder = OpenFolder.at(isFile ? dirname(path) : nearestFolder(path));
  return folder.lockOf(isFile ? bytePath(basename(path)) : ".");
}
