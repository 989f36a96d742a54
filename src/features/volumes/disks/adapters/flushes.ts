/**
 * Gets written data onto its disks. On FUSE, as with mergerfs, `syncfs` only hands the data to the
 * file system's program, which leaves it in the cache of other disks.
 */
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { syncDirectory } from "@/src/adapters/host/replace_file.ts";
import { FleetError } from "@/src/base/errors.ts";
import { bytePath } from "./byte_paths.ts";
import { isGnu } from "./coreutils.ts";
import { syncAfter } from "./path_calls.ts";
import { hasServer, isNetworkType, mountOf, type MountPoint, readMounts } from "./mounts.ts";

/**
 * Flushes the file system that holds the path, and none below it.
 * @throws FleetError unavailable
 */
export async function flushFileSystem(path: string): Promise<void> {
  if (!await syncFileSystem(path)) throw notOnDisk(path);
}

/**
 * Completes a flush of the path's file system, if that is FUSE.
 * @throws FleetError unavailable
 */
export async function flushBelowFuse(path: string): Promise<void> {
  const mounts = readMounts();
  const { type } = mountOf(mounts, await Deno.realPath(path));
  if (!/^fuse/.test(type)) return;
  // The kernel does not know which disks the program uses, so all are flushed.
  if (!isNetworkType(type) && await syncLocalDisks(mounts)) return;
  // The program flushes each file itself. That is slower, but an unrelated disk cannot fail it.
  const filesAndFolders = ["(", "-type", "f", "-o", "-type", "d", ")"];
  const args = ["-H", path, "-ignore_readdir_race", ...filesAndFolders, "-exec", "sync", "{}", "+"];
  const { success } = await new MeasuredCommand("find", { args, stderr: "null" }).output();
  if (!success) throw notOnDisk(path);
}

/** Makes the renames and removals in a folder durable, also on FUSE. */
export async function flushNames(folder: string): Promise<void> {
  syncDirectory(folder);
  await flushBelowFuse(folder);
}

/** Returns false if a disk has failed, or lies hidden below another mount. */
async function syncLocalDisks(mounts: readonly MountPoint[]): Promise<boolean> {
  let areAllSynced = true;
  for (const ofDisk of Map.groupBy(mounts.filter(isLocalDisk), ({ device }) => device).values()) {
    const visible = ofDisk.find((mount) => !isHidden(mount, mounts));
    const isSynced = visible !== undefined && await syncDisk(visible);
    areAllSynced &&= isSynced;
  }
  return areAllSynced;
}

const isLocalDisk = ({ type, source = "" }: MountPoint): boolean =>
  !hasServer(type) && type !== "squashfs" && (type === "zfs" || source.startsWith("/dev/"));

const isHidden = (mount: MountPoint, mounts: readonly MountPoint[]): boolean =>
  mountOf(mounts, mount.path) !== mount;

async function syncDisk({ path, type, source }: MountPoint): Promise<boolean> {
  if (!await syncFileSystem(path)) return false;
  // A program such as ntfs-3g has a cache of its own, and then the cache of its device.
  return type !== "fuseblk" || await runSync(path, source!);
}

async function syncFileSystem(path: string): Promise<boolean> {
  const sync = () => runSync("-f", path);
  if (await isGnu("sync")) return await sync();
  // The `sync` of the Rust coreutils can hide a write error, so fleet then also calls syncfs
  // itself. The program still runs, because only the work of a child process shows as progress.
  return await syncAfter(bytePath(path), sync);
}

const runSync = async (...args: string[]): Promise<boolean> =>
  (await new MeasuredCommand("sync", { args, stderr: "null" }).output()).success;

export const notOnDisk = (path: string): FleetError =>
  new FleetError("unavailable", `the data in ${path} is not on the disk`);
