/**
 * Tells what has changed in some data since a moment, without a walk over all files. So the pause
 * of a backup or a transfer lasts only as long as it takes to read the changes.
 */
import {
  type BytePath,
  foldersAbove,
  isWithin,
  outermost,
} from "../../disks/adapters/byte_paths.ts";
import { MARGIN_MS, provesByTime } from "../../disks/adapters/file_systems.ts";
import type { Notice } from "./inotify.ts";
import { type Entry, walk } from "../../disks/adapters/walk.ts";
import { ChangeRecorder, MAX_CHANGES } from "./change_recorder.ts";
import { hasManyFiles } from "./many_files.ts";
import { noteUnreportedWrites } from "./unreported_writes.ts";
import { openFiles } from "./writable_files.ts";

/** What has changed since the watch began. A "top" is the topmost path of a changed subtree. */
export interface Changes {
  /** Paths at and below which anything may differ. Some are gone. None is inside another. */
  readonly tops: readonly BytePath[];
  /** The entries that now exist at and below the tops, with all hard links to those files. */
  readonly entries: ReadonlyMap<BytePath, Entry>;
  /** Other folders whose metadata may differ, with all folders above them and above the tops. */
  readonly folders: ReadonlySet<BytePath>;
}

/**
 * Whenever a change may have been missed, as after an incomplete walk, the watch closes itself. Its
 * user must then read all files.
 */
export class Watch {
  readonly paths: readonly string[];
  readonly #recorder: ChangeRecorder;

  private constructor(paths: readonly string[]) {
    this.paths = paths;
    this.#recorder = new ChangeRecorder(paths);
  }

  /** Returns undefined if the data has few files, or cannot be watched. */
  static async maybeStart(
    paths: readonly string[],
    signal: AbortSignal,
    evenForFewFiles: boolean = false,
  ): Promise<Watch | undefined> {
    if (!evenForFewFiles && !await hasManyFiles(paths, signal)) return undefined;
    let watch: Watch | undefined;
    try {
      watch = new Watch(paths);
      await watch.#recorder.start(signal);
    } catch {
      // The caller's own reading reports a fault of the data.
      watch?.close();
      signal.throwIfAborted();
    }
    return watch?.isOpen ? watch : undefined;
  }

  /** False once the watch may have missed a change. */
  get isOpen(): boolean {
    return this.#recorder.isOpen;
  }

  /** Adds a notice that the kernel has not sent. A path outside of the data ends the watch. */
  addNotice(path: BytePath, notice: Notice): void {
    if (this.#recorder.roots.some((root) => isWithin(path, root))) {
      this.#recorder.note(notice, path);
    } else {
      this.close();
    }
  }

  /**
   * The changes since the start, or undefined if they are unknown. They are complete if nothing
   * writes during the call. With `trustsTimes`, an old ctime proves on every file system that a
   * file is unchanged, unless the file is mapped. restic makes the same assumption.
   */
  async changes(signal: AbortSignal, { trustsTimes = false } = {}): Promise<Changes | undefined> {
    if (!this.isOpen) return undefined;
    await noteUnreportedWrites(this.#recorder, trustsTimes, signal);
    await this.#recorder.noteRolledBack(signal);
    // This is a copy, because a later notice must not add a top. That top would lack its entries,
    // and so seem to be gone.
    const changed = new Set(this.#recorder.pathsWith("changed"));
    const entries = await this.#listEntries(changed, signal);
    this.#recorder.closeIfReplaced();
    if (!this.isOpen) return undefined;
    const tops = outermost(changed);
    const touchedFolders = [...this.#recorder.pathsWith("touched")].filter((path) =>
      !this.#recorder.isKnownChanged(path)
    );
    const parents = [...tops, ...touchedFolders].flatMap(foldersAbove);
    const folders = new Set([...touchedFolders, ...parents]);
    return { tops, entries, folders };
  }

  /**
   * The paths at and below which lie all files that have changed, or have been open for writing,
   * since the start. If those are unknown, the result is the whole data.
   */
  async busyPaths(signal: AbortSignal): Promise<readonly BytePath[]> {
    const recorder = this.#recorder;
    if (!this.isOpen || !this.paths.every(provesByTime)) return recorder.roots;
    const openPaths: BytePath[] = [];
    const openIds = new Set((await openFiles(signal)).keys());
    await recorder.findNames(openIds, signal, ({ path }) => openPaths.push(path));
    recorder.drain();
    recorder.closeIfReplaced();
    if (!this.isOpen) return recorder.roots;
    const noticed = [...recorder.pathsWith("changed"), ...recorder.pathsWith("closed")];
    return outermost(new Set([...openPaths, ...noticed]));
  }

  /**
   * Lists the entries at and below the `changed` paths. If such a file has hard links elsewhere,
   * they are added to the list and to `changed`.
   */
  async #listEntries(changed: Set<BytePath>, signal: AbortSignal): Promise<Map<BytePath, Entry>> {
    const entries = new Map<BytePath, Entry>();
    const addEntry = (entry: Entry) => {
      if (entries.size < MAX_CHANGES) entries.set(entry.path, entry);
      else this.close();
    };
    const hasSeenAll = await walk(outermost(changed), { signal }, addEntry);
    if (!hasSeenAll) this.close();
    const hasHardLinks = (entry: Entry) => entry.names > 1;
    const linkedIds = entries.values().filter(hasHardLinks).map(({ id }) => id);
    await this.#recorder.findNames(new Set(linkedIds), signal, (entry) => {
      this.#recorder.note("changed", entry.path);
      changed.add(entry.path);
      addEntry(entry);
    });
    return entries;
  }

  /**
   * Checks the watch by a walk, while programs can write again. Returns false if an entry has a new
   * ctime that the watch cannot explain. Such entries count as changed from then on. `take` gets
   * every entry of the walk.
   */
  async audit(signal: AbortSignal, take: (entry: Entry) => void): Promise<boolean> {
    const recent: BytePath[] = [];
    const beganMs = this.#recorder.beganMs();
    const hasSeenAll = await walk(this.#recorder.roots, { signal }, (entry) => {
      take(entry);
      if (!hasChangedSince(entry, beganMs)) return;
      if (recent.length < MAX_CHANGES) recent.push(entry.path);
      else this.close();
    });
    const changes = await this.changes(signal, { trustsTimes: true });
    const wasReported = (path: BytePath) =>
      changes?.folders.has(path) || this.#recorder.isKnownChanged(path);
    const missed = recent.filter((path) => !wasReported(path));
    for (const path of missed) this.#recorder.note("changed", path);
    return hasSeenAll && changes !== undefined && missed.length === 0;
  }

  close(): void {
    this.#recorder.close();
  }
}

/** Whether the entry's ctime, which is in seconds, shows a change after `sinceMs`. */
function hasChangedSince({ ctime }: Entry, sinceMs: number): boolean {
  const ctimeMs = Math.floor(1_000 * Number(ctime));
  if (ctimeMs <= sinceMs) return false;
  // A time in the future comes from a clock that was wrong, and shows no change.
  const isInFuture = ctimeMs > Date.now() + MARGIN_MS;
  return !isInFuture;
}
