/** Real file systems in sparse files. */
import { DATA } from "./folders.ts";
import type { HomeHost } from "./home_host.ts";

export type FileSystem = "ext4" | "xfs" | "btrfs";
export const DISKS = ["system disk", "data disk"] as const;
export type Disk = typeof DISKS[number];

export const SYSTEM_DISK_MIB = 2048;
export const DATA_DISK_MIB = 4096;
const DATA_DISK_USED_PERCENT = 60;
/** Holds the room that the data disk's other files would take. */
const BALLAST = `${DATA}/ballast`;
/** How often to look, ten times a second, whether the kernel has freed a crashed host's device. */
const FREE_POLLS = 300;

const MAKE: Readonly<Record<FileSystem, string>> = {
  // No blocks are reserved for root, so a full disk is full for everyone.
  ext4: "mkfs.ext4 -q -m 0 -E lazy_journal_init=1,assume_storage_prezeroed=1",
  xfs: "mkfs.xfs -q",
  btrfs: "mkfs.btrfs -q",
};

export interface DiskSpec {
  /** Unique within a host. */
  readonly name: string;
  readonly mib: number;
  readonly fileSystem?: FileSystem;
}

/**
 * A script that mounts a disk, and formats it the first time. The kernel frees the loop device with
 * the host's mount namespace, however the host ends.
 */
export function mountDisk({ name, mib, fileSystem = "ext4" }: DiskSpec, at: string): string {
  return `disk="$host/${name}.disk"
[ -e "$disk" ] || { truncate -s ${mib}M "$disk"; ${MAKE[fileSystem]} "$disk" >/dev/null; }
for poll in $(seq ${FREE_POLLS}); do [ -n "$(losetup -j "$disk")" ] || break; sleep 0.1; done
mkdir -p "${at}"
mount -o loop "$disk" "${at}"`;
}

/** The part of the boot script that puts the engine, the agent and the home folder on one disk. */
export function mountSystemDisk(mib: number, fileSystem: FileSystem = "ext4"): string {
  return `${mountDisk({ name: "system", mib, fileSystem }, "$host/system")}
for folder in docker fleet; do
  mkdir -p -m 700 "$host/system/$folder" "$host/$folder"
  mount --bind "$host/system/$folder" "$host/$folder"
done`;
}

export async function addDataDisk(host: HomeHost, disk: Omit<DiskSpec, "name">): Promise<void> {
  await host.atEveryStart("disks", mountDisk({ name: "data", ...disk }, DATA));
  // Allocated blocks that are never written take no room on the real disk.
  await host.sh(`set -- $(df -k --output=used,avail ${DATA} | tail -n 1)
fallocate -l $((($1 + $2) * ${DATA_DISK_USED_PERCENT} / 100 - $1))K ${BALLAST}`);
}
