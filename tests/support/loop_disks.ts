/** Small disks with ext4 that can lose their power. `withFolder` unmounts them. */
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { DROP_WRITES } from "./drop_writes.ts";
import { until } from "./until.ts";

const MOUNT = 'mount -o loop "$0.img" "$0"';

/**
 * Follows an unmount. A mount namespace of another test can keep the old mounting alive, and `mount`
 * would return to that one with its cache, unless the image is a new file.
 */
export const RENEW_IMAGE = 'cp "$0.img" "$0.new"; mv "$0.new" "$0.img"';

/** Mounts a new disk on the folder, and returns the folder. */
export async function addDisk(folder: string): Promise<string> {
  await must(["sh", "-ec", `mkdir -p "$0"; mkfs.ext4 -q "$0.img" 32M; ${MOUNT}`, folder]);
  return folder;
}

/** The disk takes nothing more, and loses what was not flushed. */
export async function stopDisk(folder: string): Promise<void> {
  await must([
    "sh",
    "-ec",
    'perl -e "$1" "$0" "$(losetup -n -O NAME -j "$0.img")"',
    folder,
    DROP_WRITES,
  ]);
}

/** Pulls the disk, and mounts it again. The machine keeps running. */
export async function pullDisk(folder: string): Promise<void> {
  await stopDisk(folder);
  await until("the disk is free", () => must(["umount", folder]).then(() => true, () => false));
  await must(["sh", "-ec", `${RENEW_IMAGE}; ${MOUNT}`, folder]);
}

export interface ThinDisk extends AsyncDisposable {
  /** New data is still accepted, but is lost on its way to the disk. */
  exhaust(): Promise<unknown>;
  enlarge(): Promise<unknown>;
  /** Drops what only the cache has. */
  mountAgain(): Promise<unknown>;
}

/** Mounts a disk that is larger than the pool below it, as with thin provisioning. */
export async function addThinDisk(folder: string): Promise<ThinDisk> {
  const sh = (script: string) => must(["sh", "-ec", script, folder]);
  const mount = 'mount -o loop,errors=continue "$0.pool/image" "$0"';
  // The file system's own tables lie in the first megabytes, which always have their room.
  await sh(`mkdir -p "$0" "$0.pool"; mount -t tmpfs -o size=100m none "$0.pool"
    mkfs.ext4 -q -b 4096 -N 256 -O ^has_journal "$0.pool/image" 120M
    fallocate -l 2M "$0.pool/image"; ${mount}`);
  return {
    exhaust: () => sh('! cat /dev/zero >"$0.pool/other"'),
    enlarge: () => sh('rm "$0.pool/other"'),
    mountAgain: () => sh(`umount "$0"; ${mount}`),
    [Symbol.asyncDispose]: async () => void await sh('umount --lazy "$0" "$0.pool"'),
  };
}

/** Until it is disposed, another program flushes the disk just before each of fleet's flushes. */
export function hearingFirst(folder: string): Disposable {
  const { output } = MeasuredCommand.prototype;
  MeasuredCommand.prototype.output = async function (this: MeasuredCommand) {
    await must(["sh", "-c", 'sync -f "$0" || true', folder]);
    return await output.call(this);
  };
  return { [Symbol.dispose]: () => void (MeasuredCommand.prototype.output = output) };
}
