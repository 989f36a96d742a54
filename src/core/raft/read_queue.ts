import { FleetError } from "../../base/errors.ts";
import type { RaftId } from "./types.ts";

/** Maximum number of unconfirmed reads; further reads are refused. */
const MAX_PENDING_READS = 10_000;

export interface PendingRead {
  /** The member that asked: the leader itself or a follower. */
  readonly from: RaftId;
  readonly context: string;
}

interface ConfirmingRead extends PendingRead {
  readonly index: number;
  /** The read is served once a majority has answered this heartbeat round or a later one. */
  readonly round: number;
}

/**
 * The reads that a leader has not confirmed yet (Raft dissertation, §6.4), in order of arrival. One
 * heartbeat round confirms all reads that arrived before the round was sent.
 */
export class ReadQueue {
  /**
   * Reads that arrived before the leader's first commit in its term. Until then, the leader does
   * not know the commit index.
   */
  #early: PendingRead[] = [];
  #confirming: ConfirmingRead[] = [];
  /** The last heartbeat round that was sent. */
  round = 0;

  get size(): number {
    return this.#early.length + this.#confirming.length;
  }

  /** Whether a read waits for a heartbeat round that has not been sent yet. */
  needsRound(): boolean {
    const last = this.#confirming[this.#confirming.length - 1];
    return last !== undefined && last.round > this.round;
  }

  /**
   * Adds a read. `commit` is undefined until the leader has committed in its term.
   * @throws FleetError unavailable
   */
  add(read: PendingRead, commit: number | undefined): void {
    if (this.size >= MAX_PENDING_READS) {
      throw new FleetError(
        "unavailable",
        `${MAX_PENDING_READS} reads wait for the quorum already; try again later`,
      );
    }
    if (commit === undefined) this.#early.push(read);
    else this.#confirming.push({ ...read, index: commit, round: this.round + 1 });
  }

  /**
   * Call this once the leader has committed an entry in its current term. Reads that arrived before
   * that commit can then be confirmed.
   */
  releaseEarly(commit: number): void {
    if (this.#early.length === 0) return;
    for (const read of this.#early) {
      this.#confirming.push({ ...read, index: commit, round: this.round + 1 });
    }
    this.#early = [];
  }

  /** Removes and returns the reads whose heartbeat round is confirmed, in order of arrival. */
  take(isConfirmed: (round: number) => boolean): readonly ConfirmingRead[] {
    let n = 0;
    let confirmed = -1;
    for (; n < this.#confirming.length; n++) {
      const { round } = this.#confirming[n]!;
      if (round === confirmed) continue;
      if (!isConfirmed(round)) break;
      confirmed = round;
    }
    return n === 0 ? [] : this.#confirming.splice(0, n);
  }

  /** Drops all reads: a member that is no longer the leader cannot answer them. */
  clear(): void {
    this.#early = [];
    this.#confirming = [];
    this.round = 0;
  }
}
