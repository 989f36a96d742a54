/** Where a source keeps the indexes of its patches: in `outgoing`, in fleet's own folder. */
import { exists, namesIn } from "../../../disks/adapters/folders.ts";
import { roomAt } from "../../../disks/adapters/path_facts.ts";

/** An index needs this much room, and twice its present size for its journal and its growth. */
const LEAST_ROOM_BYTES = 64 * 1024 * 1024;
/** An index that no patch has used for this long is deleted. */
const MAX_IDLE_MS = 7 * 24 * 3_600_000;

export class IndexFiles {
  /** A folder in memory, for the time in which the disk takes nothing: data must be able to leave. */
  #inMemory: string | undefined;

  /** The file of an index. It need not exist. */
  async pathOf(own: string, key: string): Promise<string> {
    const onDisk = `${own}/outgoing/${key}`;
    const moved = this.#inMemory && `${this.#inMemory}/${key}`;
    const present = moved && exists(moved) ? moved : onDisk;
    const bytes = (await Deno.stat(present).catch(() => undefined))?.size ?? 0;
    const hasRoom = roomAt(own).forRoot > LEAST_ROOM_BYTES + 2 * bytes &&
      await takesFiles(`${own}/outgoing`);
    if (!hasRoom) {
      this.#inMemory ??= await Deno.makeTempDir({ dir: "/dev/shm", prefix: "fleet-index-" });
    }
    const wanted = hasRoom ? onDisk : `${this.#inMemory}/${key}`;
    if (wanted !== present) await moveIndex(present, wanted);
    return wanted;
  }

  /** A failure is ignored, because the file expires. */
  async remove(own: string, key: string): Promise<void> {
    await removeIndex(`${own}/outgoing/${key}`);
  }

  async expire(own: string, nowMs: number): Promise<void> {
    for (const folder of [`${own}/outgoing`, ...this.#inMemory ? [this.#inMemory] : []]) {
      for (const name of namesIn(folder)) {
        const { mtime } = await Deno.stat(`${folder}/${name}`);
        if (nowMs - mtime!.getTime() > MAX_IDLE_MS) await Deno.remove(`${folder}/${name}`);
      }
    }
  }

  async close(): Promise<void> {
    if (this.#inMemory) await Deno.remove(this.#inMemory, { recursive: true });
    this.#inMemory = undefined;
  }
}

/** A disk with free bytes can still be read-only after an error, or have no inode left. */
async function takesFiles(folder: string): Promise<boolean> {
  try {
    await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
    await Deno.remove(await Deno.makeTempFile({ dir: folder }));
    return true;
  } catch {
    return false;
  }
}

/** SQLite's journal goes along, because it undoes a patch that was cut off. */
async function moveIndex(from: string, to: string): Promise<void> {
  for (const suffix of ["-journal", ""].filter((suffix) => exists(from + suffix))) {
    await Deno.copyFile(from + suffix, to + suffix);
    using copy = await Deno.open(to + suffix);
    await copy.sync();
  }
  await removeIndex(from);
}

async function removeIndex(file: string): Promise<void> {
  for (const suffix of ["", "-journal"]) await Deno.remove(file + suffix).catch(() => {});
}
