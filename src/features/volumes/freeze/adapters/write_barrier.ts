/**
 * A write sets the ctime first, and can then take minutes on a slow disk. A file that is read
 * meanwhile keeps its stamp, and still changes. So a stamp proves something only if the writes that
 * had begun have ended before the read.
 */
import { abortable } from "@/src/base/abortable.ts";
import { type BytePath, bytePath, textPath } from "../../disks/adapters/byte_paths.ts";
import { statusOf } from "../../disks/adapters/file_status.ts";
import { awaitWriteCalls } from "../../disks/adapters/path_calls.ts";
import { MARGIN_MS, mountsOf } from "../../disks/adapters/file_systems.ts";
import { mountOf, readMounts } from "../../disks/adapters/mounts.ts";
import { type Entry, walk } from "../../disks/adapters/walk.ts";
import { openFiles, type WritableFile } from "./writable_files.ts";

/**
 * No call waits for an asynchronous direct write, or for the fault of a mapped page. They count as
 * under way for this long, after which the kernel itself calls a task hung.
 */
const LOCKLESS_WRITE_MS = 120_000;
const O_DIRECT = Deno.build.arch === "aarch64" ? 0o200000 : 0o40000;

export interface StampedFile {
  /** `DEVICE:INODE` */
  readonly id: string;
  readonly ctimeMs: number;
}

export const stampedFile = ({ id, ctime }: Entry): StampedFile => ({
  id,
  ctimeMs: 1_000 * Number(ctime),
});

export class WriteBarrier {
  /** When the open files were listed. The barrier knows nothing of a later write. */
  readonly atMs: number;
  readonly #open: ReadonlyMap<string, WritableFile>;
  /** The ids of the files that can be written without the inode's lock. */
  readonly #lockless = new Set<string>();
  /** The ids of the open files that the next {@link wait} covers. */
  readonly #included = new Set<string>();

  private constructor(atMs: number, open: ReadonlyMap<string, WritableFile>) {
    this.atMs = atMs;
    this.#open = open;
    for (const [id, { isMapped, links }] of open) {
      if (isMapped || links.some(isDirect)) this.#lockless.add(id);
    }
  }

  static async open(signal: AbortSignal): Promise<WriteBarrier> {
    return new WriteBarrier(Date.now(), await openFiles(signal));
  }

  /** Adds a file to the next {@link wait}. Returns whether its stamp is a proof after that wait. */
  include(file: StampedFile): boolean {
    if (this.#open.has(file.id)) this.#included.add(file.id);
    return file.ctimeMs < this.atMs - MARGIN_MS && !this.mayOutlastWait(file);
  }

  /** Whether a write can be under way in the file even after a {@link wait}. */
  mayOutlastWait({ id, ctimeMs }: StampedFile): boolean {
    return this.#lockless.has(id) && Math.abs(this.atMs - ctimeMs) < LOCKLESS_WRITE_MS;
  }

  isMapped({ id }: StampedFile): boolean {
    return this.#open.get(id)?.isMapped ?? false;
  }

  /** Waits for the write calls in the included files. */
  async wait(signal?: AbortSignal): Promise<void> {
    const ids = [...this.#included];
    this.#included.clear();
    if (ids.length > 0) await abortable(this.#waitFor(ids), signal);
  }

  async #waitFor(ids: readonly string[]): Promise<void> {
    for (const id of ids) {
      // Any descriptor can be the writer's, and each of the others can be another file by now.
      for (const link of this.#open.get(id)!.links) {
        const status = await statusOf(link, { follows: true });
        if (status?.id === id) await awaitWriteCalls(link);
      }
    }
  }
}

/** Whether the descriptor is still open, and has `O_DIRECT`. */
function isDirect(link: string): boolean {
  try {
    const info = Deno.readTextFileSync(link.replace("/fd/", "/fdinfo/"));
    return (parseInt(/^flags:\s*(\d+)/m.exec(info)![1]!, 8) & O_DIRECT) !== 0;
  } catch {
    return false;
  }
}

interface AwaitOptions {
  readonly rereadsTmpfs?: boolean;
  /** Spares the walk over all data: says below which paths files are or were open for writing. */
  readonly busyPaths?: () => Promise<readonly BytePath[]>;
}

/**
 * Waits for the writes in this data. Returns the files that can still change without a new ctime.
 * On a tmpfs those are all files, or only the mapped ones for a caller that `rereadsTmpfs` anyway.
 */
export async function awaitWrites(
  paths: readonly string[],
  signal: AbortSignal,
  { rereadsTmpfs = false, busyPaths }: AwaitOptions = {},
): Promise<Set<BytePath>> {
  const barrier = await WriteBarrier.open(signal);
  const mounts = readMounts();
  const hasTmpfs = paths.flatMap(mountsOf).some(({ type }) => type === "tmpfs");
  // A write to a mapped page of a tmpfs sets no time, and the mapping can come and go unseen.
  const isOnTmpfs = (path: BytePath) =>
    hasTmpfs && mountOf(mounts, textPath(path)).type === "tmpfs";
  const unfinished = new Set<BytePath>();
  const toWalk = await busyPaths?.() ?? paths.map(bytePath);
  await walk(toWalk, { only: ["-type", "f"], signal }, (entry) => {
    const file = stampedFile(entry);
    barrier.include(file);
    const isInDoubtOnTmpfs = (!rereadsTmpfs || barrier.isMapped(file)) && isOnTmpfs(entry.path);
    if (barrier.mayOutlastWait(file) || isInDoubtOnTmpfs) unfinished.add(entry.path);
  });
  await barrier.wait(signal);
  return unfinished;
}

/** Whether {@link WriteBarrier.mayOutlastWait} can be true of the file. This needs no barrier. */
export const hasChangedLately = ({ ctimeMs }: StampedFile): boolean =>
  Date.now() - ctimeMs < LOCKLESS_WRITE_MS;
