/** Decides whether the stamp of an entry that is about to be read will prove it unchanged later. */
import { MARGIN_MS } from "../../../disks/adapters/file_systems.ts";
import { WriteBarrier } from "../../../freeze/adapters/write_barrier.ts";
import type { Status } from "../../../disks/adapters/file_status.ts";

/**
 * Whether the next change will give the entry another ctime. Timestamps are coarse, so a recent one
 * could be given again. One in the future comes from a clock that was wrong.
 */
export const isSettled = ({ ctimeMs }: Status): boolean =>
  Math.abs(Date.now() - ctimeMs) > MARGIN_MS;

export class StampProofs {
  /** It costs a search of all processes, so a patch that reads no file opens none. */
  #barrier: WriteBarrier | undefined;

  /** Waits for the writes that are under way in the file. Returns whether none can be left. */
  async awaitWrites(status: Status): Promise<boolean> {
    // A write under way has set the ctime by the present clock.
    if (status.ctimeMs > Date.now() + MARGIN_MS) return true;
    const barrier = await this.#barrierFor(status);
    const isProof = barrier.include(status);
    await barrier.wait();
    return isProof;
  }

  /** A barrier knows nothing of a later write, so it is renewed, but not for each busy file. */
  async #barrierFor({ ctimeMs }: Status): Promise<WriteBarrier> {
    const old = this.#barrier;
    const coversFile = old && ctimeMs < old.atMs - MARGIN_MS;
    if (old && (coversFile || Date.now() - old.atMs < MARGIN_MS)) return old;
    this.#barrier = await WriteBarrier.open(new AbortController().signal);
    return this.#barrier;
  }
}
