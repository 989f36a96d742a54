/**
 * Answers questions about a node's paths: where their links lead, which mount and disk they are on,
 * and how much room that disk has. It also creates the missing folders around a path.
 */
import { basename, dirname, join } from "node:path";
import { statfsSync } from "node:fs";
import { exists } from "./folders.ts";
import { mountOf, readMounts } from "./mounts.ts";
import type { Owner } from "./open_entry.ts";
import { OpenFolder } from "./open_folder.ts";
import { bytePath } from "./byte_paths.ts";
import { spareBytes } from "../spare_room.core.ts";

/** The free bytes of a disk. */
interface Room {
  /** What any user can write. */
  readonly free: number;
  /** What fleet may take. It leaves some room for the disk's other users. */
  readonly usable: number;
  /** That room. */
  readonly reserve: number;
  /** `free` with the blocks that are reserved for root. */
  readonly forRoot: number;
}

/** A link to a folder is no directory here. */
export const isDirectory = (path: string): boolean =>
  exists(path) && Deno.lstatSync(path).isDirectory;

export const isMountPoint = (path: string): boolean => mountOf(readMounts(), path).path === path;

/** The path itself, or the nearest folder around it that exists. */
export const nearestFolder = (path: string): string =>
  isDirectory(path) ? path : nearestFolder(dirname(path));

/** Resolves the links of a path, which need not exist. */
export const realPath = (path: string): string =>
  exists(path) ? Deno.realPathSync(path) : join(realPath(dirname(path)), basename(path));

/**
 * The first symbolic link in the path `inner` below `folder`, such as `/a` for `/a/b`. Undefined if
 * the path has no link.
 */
export function firstLink(folder: string, inner: string): string | undefined {
  const names = inner.split("/");
  for (let count = 2; count <= names.length; count++) {
    const step = names.slice(0, count).join("/");
    if (exists(folder + step) && Deno.lstatSync(folder + step).isSymlink) return step;
  }
  return undefined;
}

/** Identifies the zone of a path. */
export function zoneOf(path: string): string {
  const nearest = nearestFolder(path);
  const mount = mountOf(readMounts(), nearest);
  using folder = mount.type === "btrfs" ? OpenFolder.at(nearest) : undefined;
  return `${mount.path} ${Deno.statSync(nearest).dev} ${folder?.isNoCow}`;
}

/**
 * Identifies the disk whose room a path uses. It takes the device of the mount point, because each
 * subvolume of Btrfs has a device number of its own.
 */
export function diskOf(path: string): string {
  const mount = mountOf(readMounts(), nearestFolder(path));
  return String(Deno.statSync(mount.path).dev);
}

export function roomAt(path: string): Room {
  const { bavail, bfree, blocks, bsize } = statfsSync(nearestFolder(path));
  const free = bavail * bsize;
  const reserve = spareBytes(blocks * bsize);
  return { free, usable: Math.max(0, free - reserve), reserve, forRoot: bfree * bsize };
}

/** Creates the missing folders around `path`. `owners` begins with the owner of the nearest. */
export function makeParents(path: string, owners: readonly Owner[] = []): void {
  const parent = dirname(path);
  if (exists(parent)) return;
  makeParents(parent, owners.slice(1));
  using outer = OpenFolder.at(dirname(parent));
  using folder = outer.ensure(bytePath(basename(parent)));
  folder.setOwner(owners[0] ?? { uid: Deno.uid()!, gid: Deno.gid()!, mode: 0o755 });
}
