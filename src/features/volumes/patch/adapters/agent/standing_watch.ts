/**
 * A watch on the source's data that stays open between patches, so that a patch walks only what has
 * changed. The helper names the entries to watch, because the agent reads no data itself.
 */
import type { BytePath } from "../../../disks/adapters/byte_paths.ts";
import { Inotify } from "../../../freeze/adapters/inotify.ts";
import type { Notices } from "../jobs.ts";

/** How often the kernel's queue of events is emptied. */
const DRAIN_MS = 250;
/** With more, one walk over everything is as fast. */
const MAX_NOTICE_BYTES = 2 * 1024 * 1024;

/** The paths of some notices. */
class Noticed {
  readonly changed = new Set<BytePath>();
  readonly touched = new Set<BytePath>();
  #bytes = 0;

  constructor(public isAll: boolean) {}

  note(kind: "changed" | "touched", path: BytePath): void {
    if (this.isAll || this[kind].has(path)) return;
    this[kind].add(path);
    this.#bytes += path.length;
    this.isAll = this.#bytes > MAX_NOTICE_BYTES;
  }

  add(other: Noticed): void {
    this.isAll ||= other.isAll;
    for (const path of other.changed) this.note("changed", path);
    for (const path of other.touched) this.note("touched", path);
  }
}

export class StandingWatch {
  /** What the data's paths led to at the start. */
  readonly identity: string;
  /** Whether the kernel or the memory has no room for it. It then stays closed. */
  isRefused: boolean;
  readonly #inotify = new Inotify();
  readonly #timer = setInterval(() => this.#drain(), DRAIN_MS);
  /** What was changed before the start is unknown. */
  #new = new Noticed(true);
  /** What a patch has taken, which counts again unless that patch succeeds. */
  #taken = new Noticed(false);

  constructor(identity: string) {
    this.identity = identity;
    this.isRefused = !this.#inotify.isOpen;
    Deno.unrefTimer(this.#timer);
  }

  /** False once it may have missed a change. */
  get isOpen(): boolean {
    this.#drain();
    return this.#inotify.isOpen;
  }

  /** Returns whether any of the paths was not watched before. It then counts as changed. */
  watch(paths: readonly BytePath[]): boolean {
    if (!this.#inotify.isOpen) return true;
    const added = paths.filter((path) => this.#inotify.watch(path) !== "known");
    for (const path of added) this.#new.note("changed", path);
    this.isRefused = !this.#inotify.isOpen;
    return added.length > 0;
  }

  take(): Notices {
    const { isAll, changed, touched } = this.#new;
    this.#taken.add(this.#new);
    this.#new = new Noticed(false);
    if (isAll) return { watch: "lost", changed: [], touched: [] };
    return { watch: "whole", changed: [...changed], touched: [...touched] };
  }

  endPatch({ hasSucceeded }: { readonly hasSucceeded: boolean }): void {
    if (!hasSucceeded) this.#new.add(this.#taken);
    this.#taken = new Noticed(false);
  }

  close(): void {
    clearInterval(this.#timer);
    this.#inotify.close();
  }

  #drain(): void {
    this.#inotify.drain((notice, path) => {
      this.#new.note(notice === "touched" ? "touched" : "changed", path);
    });
  }
}
