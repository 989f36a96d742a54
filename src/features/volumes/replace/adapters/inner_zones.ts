/** Finds the borders of zones inside a folder. */
import { exists } from "../../disks/adapters/folders.ts";
import { mountOf, mountsInside, readMounts } from "../../disks/adapters/mounts.ts";
import { foldersOf } from "./entries.ts";
import { OpenFolder } from "../../disks/adapters/open_folder.ts";
import { isDirectory } from "../../disks/adapters/path_facts.ts";
import { below, textPath } from "../../disks/adapters/byte_paths.ts";
import { pacer } from "../../disks/adapters/pacer.ts";

/** The paths below `top` at which another zone begins. */
export async function zonesBelow(top: string): Promise<string[]> {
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
