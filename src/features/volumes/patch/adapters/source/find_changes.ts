/**
 * Finds the paths that are due in a round: by a walk of small data, or from the notices of a watch
 * on large data.
 */
import { type BytePath, bytePath } from "../../../disks/adapters/byte_paths.ts";
import { mountsOf, notifies } from "../../../disks/adapters/file_systems.ts";
import { openFiles } from "../../../freeze/adapters/writable_files.ts";
import type { Notices } from "../jobs.ts";
import { maybeRolledBack, type NewestRows } from "./rollbacks.ts";
import type { Source } from "./source.ts";
import { markTouched, walkChanges } from "./walk_changes.ts";

/** Fewer entries are walked faster than the open files of all processes are listed. */
const MIN_WATCHED_ENTRIES = 5_000;
/** A walk follows each new watch, and can find still newer folders. */
const MAX_WALKS = 3;
const PATHS_PER_REQUEST = 500;

export class ChangeFinder {
  readonly #source: Source;
  readonly #locals: readonly string[];
  /** Whether the kernel reports all changes of the data. */
  readonly canWatch: boolean;
  /** The entries that the walks have found, and that the agent may not watch yet. */
  readonly #watchable = new Set<BytePath>();

  constructor(source: Source) {
    this.#source = source;
    this.#locals = source.trees.roots.map(({ local }) => local);
    this.canWatch = this.#locals.every(notifies);
  }

  /** Where a ctime proves nothing, only a watch spares the reading of all files. */
  get wantsWatch(): boolean {
    const { provesByTime, index } = this.#source;
    return this.canWatch &&
      (provesByTime.includes(false) || index.hasAtLeast(MIN_WATCHED_ENTRIES));
  }

  /** Marks as due what a rollback has changed, in the parts for which only a watch vouches. */
  async findRolledBack(newest: readonly (NewestRows | undefined)[]): Promise<void> {
    if (!this.canWatch) return;
    const source = this.#source;
    const paths = newest.flatMap((rows, part) => rows ? maybeRolledBack(source, part, rows) : []);
    const onWatchable = (path: BytePath) => this.#watchable.add(path);
    await walkChanges({ source, takesAnyStamp: true, onWatchable }, paths);
  }

  /** Marks all that has changed as due, and has new folders watched before they are read. */
  async findWhileLive(): Promise<void> {
    for (let walks = 1;; walks++) {
      const notices = await this.notices();
      // A new watch first gets the folders of the last walk, so that one more walk is enough. That
      // one covers everything, and so also the notices about those folders.
      if (notices.watch === "lost" && await this.extendWatch()) {
        await this.#source.line.ask({ want: "notices", identity: this.#identity() });
      }
      await this.walk(notices);
      if (!await this.extendWatch() || walks === MAX_WALKS) return;
    }
  }

  /** What may have changed since the last call. */
  async notices(): Promise<Notices> {
    const { line, suspects } = this.#source;
    if (!this.wantsWatch) return await line.ask({ want: "notices", identity: undefined });
    // A write through a mapping sends no notice, but its file is still open, or its closing does.
    for (const path of await this.openPaths()) suspects.add(path);
    return await line.ask({ want: "notices", identity: this.#identity() });
  }

  async walk({ watch, changed, touched }: Notices, { takesAnyStamp = false } = {}): Promise<void> {
    const source = this.#source;
    const { trees, suspects } = source;
    const inPatch = (locals: readonly BytePath[]) => locals.flatMap((path) => trees.pathsOf(path));
    const noticed = watch === "whole" ? inPatch(changed) : trees.roots.map(({ path }) => path);
    const paths = [...noticed, ...suspects];
    suspects.clear();
    if (!takesAnyStamp) { for (const path of inPatch(touched)) markTouched(source, path); }
    const isRefused = watch === "none" && this.wantsWatch;
    const onWatchable = this.canWatch && !isRefused
      ? (path: string) => this.#watchable.add(path)
      : undefined;
    // A single file, or a mounted one, is written through a name in another folder.
    if (watch === "lost") { for (const { path } of this.#mounts()) onWatchable?.(bytePath(path)); }
    await walkChanges({ source, takesAnyStamp, onWatchable }, paths);
  }

  /** Returns whether any watch is new. The next notices then have its path. */
  async extendWatch(): Promise<boolean> {
    if (!this.wantsWatch) return false;
    const all = [...this.#watchable];
    this.#watchable.clear();
    let isAnyNew = false;
    for (let start = 0; start < all.length; start += PATHS_PER_REQUEST) {
      const paths = all.slice(start, start + PATHS_PER_REQUEST);
      const { isNew } = await this.#source.line.ask<{ isNew: boolean }>({ want: "watch", paths });
      isAnyNew ||= isNew;
    }
    return isAnyNew;
  }

  /** The known files that a process has open for writing. */
  async openPaths(): Promise<BytePath[]> {
    const { index, trees } = this.#source;
    const open = await openFiles(new AbortController().signal);
    trees.forget();
    return [...open.keys()].flatMap((id) => {
      const inode = id.split(":")[1]!;
      const paths = new Set([...index.pathsOfInode(inode), ...index.duePathsOfInode(inode)]);
      return [...paths].filter((path) => trees.status(path)?.id === id);
    });
  }

  /** Differs once a part is another inode, or has other mounts. No watch reports that. */
  #identity(): string {
    const inodes = this.#locals.map((local) => {
      const { dev, ino, birthtime } = Deno.statSync(local);
      return [dev, ino, birthtime];
    });
    return JSON.stringify([inodes, this.#mounts()]);
  }

  #mounts(): { readonly path: string }[] {
    return this.#locals.flatMap(mountsOf);
  }
}
