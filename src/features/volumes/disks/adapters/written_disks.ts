/**
 * The kernel tells of a write that a disk has lost only once, unless a descriptor was open at that
 * time. So another program's flush can take the news away from the one that has written.
 */
import { bytePath } from "./byte_paths.ts";
import { notOnDisk } from "./flushes.ts";
import { flush } from "./folders.ts";
import { AT_FDCWD, cText, libc, libcInThread, OPEN } from "./libc.ts";

/** The file systems of some folders. It must be made before the first write. */
export class WrittenDisks {
  /** A descriptor for one folder of each file system. It is negative if that did not open. */
  readonly #opened = new Map<string, number>();

  constructor(folders: readonly string[]) {
    const byDisk = new Map(folders.map((folder) => [Deno.statSync(folder).dev, folder]));
    const flags = OPEN.DIRECTORY | OPEN.CLOSE_ON_EXEC;
    for (const folder of byDisk.values()) {
      this.#opened.set(folder, libc.openat(AT_FDCWD, cText(bytePath(folder)), flags, 0));
    }
  }

  [Symbol.dispose](): void {
    for (const fd of this.#opened.values()) libc.close(fd);
  }

  /** @throws FleetError unavailable if any write to these file systems has failed meanwhile */
  async flush(): Promise<void> {
    for (const [folder, fd] of this.#opened) {
      if (await libcInThread.syncfs(fd) !== 0) throw notOnDisk(folder);
    }
  }
}

/**
 * Returns the result of `write` once its changes on the folders' file systems are on the disk.
 * @throws FleetError unavailable otherwise. The caller must then discard the new files, because
 * the cache still shows what the disk has lost.
 */
export async function writeAndFlush<T>(
  folders: readonly string[],
  write: () => Promise<T>,
): Promise<T> {
  using disks = new WrittenDisks(folders);
  const result = await write();
  for (const folder of new Set(folders)) await flush(folder);
  await disks.flush();
  return result;
}
