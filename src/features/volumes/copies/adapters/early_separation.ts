/** Runs the early separation of set-aside copies in the background, but never beside a replacement. */
import { separateEarly } from "./shared_files.ts";

export class EarlySeparation {
  #running: { readonly stop: AbortController; readonly over: Promise<void> } | undefined;
  #pauseCount = 0;

  /**
   * Does nothing while a separation runs or is paused. Never fails, because the next run or the
   * failover does what is left.
   */
  async maybeRun(ownFolder: string): Promise<void> {
    if (this.#running || this.#pauseCount > 0) return;
    const stop = new AbortController();
    const over = separateEarly(ownFolder, stop.signal).catch(() => {});
    this.#running = { stop, over };
    await over;
    this.#running = undefined;
  }

  async stop(): Promise<void> {
    this.#running?.stop.abort();
    await this.#running?.over;
  }

  /** No separation runs during `work`. It could copy a file to which an app has begun to write. */
  async whilePaused<T>(work: () => Promise<T>): Promise<T> {
    this.#pauseCount++;
    try {
      await this.stop();
      return await work();
    } finally {
      this.#pauseCount--;
    }
  }
}
