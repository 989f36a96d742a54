/** The standing watches of a node: one for each set of data and each node that gets it. */
import type { Notices, WatchRequest } from "../jobs.ts";
import { StandingWatch } from "./standing_watch.ts";

/** Further data is walked whole. */
const MAX_WATCHES = 200;
/** A watch that no patch has used for this long ends. So a refused one gets another try. */
const MAX_IDLE_MS = 2 * 3_600_000;
const NO_WATCH: Notices = { watch: "none", changed: [], touched: [] };

export class Watches {
  readonly #watches = new Map<string, { readonly watch: StandingWatch; usedMs: number }>();

  get(key: string): StandingWatch | undefined {
    return this.#watches.get(key)?.watch;
  }

  answer(key: string, request: WatchRequest): object {
    if (request.want === "notices") return this.#notices(key, request.identity);
    return { isNew: this.get(key)?.watch(request.paths) ?? false };
  }

  /** Starts a new watch if necessary. Without an `identity`, the data needs none. */
  #notices(key: string, identity: string | undefined): Notices {
    const old = this.get(key);
    if (old?.isRefused && identity === old.identity) return NO_WATCH;
    if (old && (identity !== old.identity || !old.isOpen)) this.#end(key);
    if (identity === undefined) return NO_WATCH;
    if (!this.#watches.has(key) && this.#watches.size >= MAX_WATCHES) return NO_WATCH;
    const watch = this.get(key) ?? new StandingWatch(identity);
    this.#watches.set(key, { watch, usedMs: performance.now() });
    return watch.isRefused ? NO_WATCH : watch.take();
  }

  expire(): void {
    for (const [key, { usedMs }] of this.#watches) {
      if (performance.now() - usedMs > MAX_IDLE_MS) this.#end(key);
    }
  }

  close(): void {
    for (const key of this.#watches.keys()) this.#end(key);
  }

  #end(key: string): void {
    this.get(key)?.close();
    this.#watches.delete(key);
  }
}
