import type { Clock } from "@/src/base/clock.ts";
import { missingImages } from "../core/missing.ts";
import type { View } from "@/src/model/view.ts";

/**
 * How long the leader waits before it tries again to fetch an image. The wait is as long as the
 * window of Docker Hub's rate limit. Every attempt counts towards that limit, even if it fails
 * because the layers do not fit on the disk.
 */
const RETRY_MS = 6 * 3_600_000;
/** An engine has no rate limit, and its node may have been away at the last attempt. */
const ENGINE_RETRY_MS = 5 * 60_000;

export interface MissingImagesOptions {
  readonly store: View;
  readonly clock: Clock;
  /** Fetches an image from its registry, and resolves when the transfer has ended. Never fails. */
  readonly fetch: (image: string, auth: string | undefined) => Promise<void>;
  /** Stores an image from the engine of a node that runs it. Never fails. */
  readonly storeFromEngine: (image: string, signal: AbortSignal) => Promise<void>;
}

/**
 * Fetches external images that services need but that the cluster has not stored. An image is
 * missing if no node has requested it from the leader. That happens when the nodes' engines already
 * had the image, or when the cluster had only one node. If no registry serves the image, it
 * comes from the engine that runs it.
 */
export class MissingImages {
  readonly #options: MissingImagesOptions;
  /** The earliest time of the next attempt for each missing image (milliseconds since 1970). */
  readonly #dueMs = new Map<string, number>();
  /** The same for the attempts to get an image from an engine. */
  readonly #engineDueMs = new Map<string, number>();
  #isRunning = false;

  constructor(options: MissingImagesOptions) {
    this.#options = options;
  }

  /**
   * Fetches the missing images one at a time, to leave capacity for images that tasks are waiting
   * for.
   */
  async fetch(signal: AbortSignal): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    const { store, fetch, storeFromEngine } = this.#options;
    try {
      const missing = missingImages(store);
      // A check of a stored index has its own key, so that it does not delay the fetch after a loss.
      const work = new Map(
        [...missingImages(store, true)].map((
          [image, auth],
        ) => [missing.has(image) ? image : `parts of ${image}`, { image, auth }]),
      );
      for (const key of this.#dueMs.keys()) if (!work.has(key)) this.#dueMs.delete(key);
      for (const key of this.#engineDueMs.keys()) {
        if (!missing.has(key)) this.#engineDueMs.delete(key);
      }
      for (const [key, { image, auth }] of work) {
        if (signal.aborted) return;
        if (this.#beginAttempt(this.#dueMs, key, RETRY_MS)) await fetch(image, auth);
        const asksEngine = missing.has(image) &&
          this.#beginAttempt(this.#engineDueMs, image, ENGINE_RETRY_MS);
        if (asksEngine && missingImages(store).has(image)) await storeFromEngine(image, signal);
      }
    } finally {
      this.#isRunning = false;
    }
  }

  /** Returns false if no attempt is due. Otherwise it notes when the next one is. */
  #beginAttempt(dueMs: Map<string, number>, key: string, retryMs: number): boolean {
    const nowMs = this.#options.clock.now();
    if ((dueMs.get(key) ?? 0) > nowMs) return false;
    dueMs.set(key, nowMs + retryMs);
    return true;
  }
}
