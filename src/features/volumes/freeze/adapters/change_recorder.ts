/**
 * Records the paths in some folders for which the kernel has sent a "notice" of a change. It also
 * remembers the inodes in each folder, to find all hard links to a file without a walk. The
 * recorder closes itself whenever it may have missed a notice.
 */
import { basename, dirname } from "node:path";
import { isWorkName } from "../../disks/adapters/work_folder_names.ts";
import { type BytePath, bytePath, isBelow, outermost } from "../../disks/adapters/byte_paths.ts";
import { flushAll, mountsOf, notifies, provesByTime } from "../../disks/adapters/file_systems.ts";
import { Inotify, type Notice } from "./inotify.ts";
import { type Entry, walk } from "../../disks/adapters/walk.ts";
import { NewestStamps } from "./silent_rollbacks.ts";
import { stampedFile, WriteBarrier } from "./write_barrier.ts";

export const MAX_CHANGES = 100_000;
/** How often the kernel's queue of events is emptied. */
const DRAIN_MS = 50;
/** Ends a watch whose job is gone. A pass that takes longer is followed by a shorter pass. */
const MAX_AGE_MS = 12 * 3_600_000;

export class ChangeRecorder {
  readonly paths: readonly string[];
  /** The paths that lie in no other path. */
  readonly roots: readonly BytePath[];
  /** What the paths led to at the start; see {@link identityOf}. */
  readonly #identity: string;
  readonly #inotify: Inotify;
  /**
   * The paths of all notices so far. `changed`: written, created, deleted or renamed. `touched`: a
   * folder with other metadata. `closed`: a file that was open for writing.
   */
  readonly #noted: Record<Notice, Set<BytePath>> = {
    changed: new Set(),
    touched: new Set(),
    closed: new Set(),
  };
  /** The inodes in each watched folder. They show which folders have a name of a given file. */
  readonly #inodes = new Map<BytePath, number[]>();
  /** Only kept for a file system of ZFS's kind, whose files can go back without a notice. */
  readonly #newest: NewestStamps | undefined;
  readonly #timer: ReturnType<typeof setInterval>;
  #began = { wallMs: Date.now(), monotonicMs: performance.now() };
  /** Knows the files that were open at the start. */
  #barrier: WriteBarrier | undefined;

  constructor(paths: readonly string[]) {
    this.paths = paths;
    this.roots = outermost(new Set(paths.map(bytePath)));
    this.#identity = identityOf(paths);
    const mayRollBack = paths.some((path) => notifies(path) && !provesByTime(path));
    this.#newest = mayRollBack ? new NewestStamps() : undefined;
    // These come last, because nobody could close them if a step above throws.
    this.#inotify = new Inotify();
    this.#timer = setInterval(() => this.drain(), DRAIN_MS);
    Deno.unrefTimer(this.#timer);
  }

  /** Asks the kernel for notices about every folder, and then flushes the data. */
  async start(signal: AbortSignal): Promise<void> {
    await walk(this.roots, { only: ["-type", "d"], signal }, ({ path }) => {
      if (this.#inotify.add(path)) this.#inodes.set(path, []);
    });
    const mounted = new Set(this.paths.flatMap(mountsOf).map(({ path }) => bytePath(path)));
    // Only a second walk finds a folder that was made just before its parent's watch.
    const isWhole = this.isOpen &&
      await walk(this.roots, { signal }, (entry) => this.#register(entry, mounted));
    if (!isWhole) return this.close();
    this.#began = { wallMs: Date.now(), monotonicMs: performance.now() };
    this.#barrier = await WriteBarrier.open(signal);
    await flushAll(this.paths);
  }

  /** Records an entry's inode. An entry that cannot be watched counts as changed. */
  #register(entry: Entry, mounted: ReadonlySet<BytePath>): void {
    const { path, type, id, names } = entry;
    this.#newest?.add(entry);
    if (type === "d") {
      if (!this.#inodes.has(path)) this.note("changed", path);
      return;
    }
    this.#inodes.get(dirname(path))?.push(inodeOf(id));
    // A folder's watch misses a write through another name of the file, so the file needs its own.
    // `names` is its number of hard links. A file that is mounted here has another name too.
    const hasOtherName = names > 1 || mounted.has(path);
    if (hasOtherName && !this.#inotify.add(path)) this.note("changed", path);
  }

  /** False once a change may have been missed. */
  get isOpen(): boolean {
    return this.#inotify.isOpen;
  }

  /** The paths that have got this notice so far. */
  pathsWith(notice: Notice): ReadonlySet<BytePath> {
    return this.#noted[notice];
  }

  /** Closes the recorder if a path now leads to another inode, or has other mounts. */
  closeIfReplaced(): void {
    if (identityOf(this.paths) !== this.#identity) this.close();
  }

  /** Notes what a `zfs rollback` has changed since the start. */
  async noteRolledBack(signal: AbortSignal): Promise<void> {
    await this.#newest?.noteRolledBack(this, signal);
  }

  /** Returns a test of whether one of these folders, or an entry in one, was there at the start. */
  presenceAtStart(folders: readonly BytePath[]): (entry: Entry) => boolean {
    const inodes = new Map(folders.map((folder) => [folder, new Set(this.#inodes.get(folder))]));
    return ({ path, type, id }) =>
      type === "d" ? this.#inodes.has(path) : !!inodes.get(dirname(path))?.has(inodeOf(id));
  }

  /** Whether a change at or above the path is known so far. */
  isKnownChanged(path: BytePath): boolean {
    return this.#noted.changed.has(path) || isBelow(path, this.#noted.changed);
  }

  close(): void {
    clearInterval(this.#timer);
    this.#inotify.close();
    this.#inodes.clear();
    for (const paths of Object.values(this.#noted)) paths.clear();
  }

  /** Calls `take` for each name of the files `ids`, unless the name counts as changed already. */
  async findNames(
    ids: ReadonlySet<string>,
    signal: AbortSignal,
    take: (entry: Entry) => void,
  ): Promise<void> {
    if (ids.size === 0) return;
    const wanted = new Set(ids.values().map(inodeOf));
    // A root without a list of inodes is a single file.
    const toSearch = this.roots.filter((root) => !this.#inodes.has(root));
    for (const [folder, inodes] of this.#inodes) {
      if (inodes.some((inode) => wanted.has(inode)) && !this.isKnownChanged(folder)) {
        toSearch.push(folder);
      }
    }
    const isWhole = await walk(toSearch, { maxDepth: 1, signal }, (entry) => {
      if (ids.has(entry.id) && !this.isKnownChanged(entry.path)) take(entry);
    });
    if (!isWhole) this.close();
  }

  /** The wall-clock time of the start. If the clock was set back since, so is this time. */
  beganMs(): number {
    const { wallMs, monotonicMs } = this.#began;
    const nowMs = Date.now();
    const ageMs = performance.now() - monotonicMs;
    // `Date.now` rounds down, so one millisecond is added.
    return Math.min(wallMs, Math.ceil(nowMs + 1 - ageMs));
  }

  /** Whether a write from before the start can have ended after it, without a notice. */
  mayHaveEndedUnseen(entry: Entry): boolean {
    return this.#barrier?.mayOutlastWait(stampedFile(entry)) ?? false;
  }

  /** Takes the notices that wait in the kernel's queue. */
  drain(): void {
    this.#inotify.drain((notice, path) => {
      // fleet's own temporary folders are no data, but they change their parent's times.
      if (isWorkName(basename(path)) && !this.roots.includes(path)) {
        this.note("touched", dirname(path));
      } else {
        this.note(notice, path);
      }
    });
    if (!this.isOpen || performance.now() - this.#began.monotonicMs > MAX_AGE_MS) this.close();
  }

  note(notice: Notice, path: BytePath): void {
    if (!this.isOpen) return;
    const paths = this.#noted[notice];
    paths.add(path);
    if (paths.size > MAX_CHANGES) this.close();
  }
}

/** Differs once a path leads to another inode, or has other mounts. No watch reports that. */
const identityOf = (paths: readonly string[]): string =>
  JSON.stringify(paths.map((path) => {
    const { dev, ino, birthtime } = Deno.statSync(path);
    return [dev, ino, birthtime, mountsOf(path)];
  }));

/** A file's id is `DEVICE:INODE`. */
const inodeOf = (id: string): number => Number(id.slice(id.indexOf(":") + 1));
