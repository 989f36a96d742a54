/**
 * Large images of the engine that the cluster stores after their app has started. The list is in a
 * file, so the work continues after a restart.
 */
import { type Clock, sleep } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import type { Logger } from "@/src/base/log.ts";
import { SavedMap } from "./saved_map.ts";

/** The app's containers start first, because both need the processor and the disk. */
const FIRST_PAUSE_MS = 5_000;
const LONGEST_PAUSE_MS = 60 * 60_000;

/** The place in the cluster's registry. */
interface Target {
  readonly name: string;
  readonly tag: string;
}

export interface PendingOptions {
  readonly path: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Gives the image a name of its own. containerd's store deletes an image whose tag a build takes. */
  hold(id: string, target: Target): Promise<void>;
  /** Removes that name. */
  release(target: Target): Promise<void>;
  /** Stores the engine's image `id`. Resolves to false if the engine no longer has it. */
  store(id: string, target: Target, signal: AbortSignal): Promise<boolean>;
}

export class PendingImages {
  readonly #options: PendingOptions;
  readonly #pending: SavedMap<Target & { readonly id: string }>;
  readonly #attempts = new Map<string, Promise<boolean>>();
  readonly #loops = new Set<Promise<void>>();
  readonly #closed = new AbortController();

  constructor(options: PendingOptions) {
    this.#options = options;
    this.#pending = new SavedMap(options.path);
  }

  start(): void {
    for (const { id, ...target } of this.#pending.all.values()) this.#startLoop(id, target);
  }

  /** Resolves once the file has the image. */
  async add(id: string, target: Target): Promise<void> {
    if (this.#pending.all.has(keyOf(target))) return;
    await this.#options.hold(id, target);
    await this.#pending.save(keyOf(target), { id, ...target });
    this.#startLoop(id, target);
  }

  /** Stores a pending image without further delay. False if it is not pending, or is gone. */
  async storeNow(target: Target): Promise<boolean> {
    const key = keyOf(target);
    const pending = this.#pending.all.get(key);
    if (!pending) return false;
    const attempt = this.#attempts.get(key) ?? this.#attempt(pending.id, target);
    this.#attempts.set(key, attempt);
    return await attempt;
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await Promise.all(this.#loops);
    await this.#pending.close();
  }

  async #attempt(id: string, target: Target): Promise<boolean> {
    try {
      const isStored = await this.#options.store(id, target, this.#closed.signal);
      await this.#options.release(target);
      await this.#pending.delete(keyOf(target));
      if (this.#pending.all.size === 0) this.#options.logger.faults?.end("image-unstored");
      return isStored;
    } finally {
      this.#attempts.delete(keyOf(target));
    }
  }

  #startLoop(id: string, target: Target): void {
    const loop = this.#keepTrying(id, target).finally(() => this.#loops.delete(loop));
    this.#loops.add(loop);
  }

  async #keepTrying(id: string, target: Target): Promise<void> {
    const { clock, logger } = this.#options;
    const { signal } = this.#closed;
    for (let pauseMs = FIRST_PAUSE_MS;; pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS)) {
      try {
        await sleep(clock, pauseMs, signal);
        await this.storeNow(target);
        return;
      } catch (error) {
        if (signal.aborted) return;
        logger.log("warn", "an image was not stored", { id, error: messageOf(error) });
        logger.faults?.note("image-unstored", error);
      }
    }
  }
}

const keyOf = ({ name, tag }: Target): string => `${name}:${tag}`;
