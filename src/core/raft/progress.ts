import { Inflights } from "./inflights.ts";
import type { PeerStatus, ProgressState } from "./status.ts";
import type { RaftId } from "./types.ts";

/**
 * What a leader knows about one member. The leader also keeps a `Progress` for itself.
 *
 * - `probe`: `next` is a guess at where the logs agree, so appends are sent one at a time.
 * - `replicate`: appends are pipelined; `next` is ahead of `match` by the unacknowledged entries.
 * - `snapshot`: the entries that the member needs are compacted; no appends are sent until it has
 *   the snapshot.
 *
 * Invariant: `match < next`.
 */
export class Progress {
  readonly id: RaftId;
  readonly inflights: Inflights;
  learner: boolean;
  state: ProgressState = "probe";
  /** The member's persisted log matches the leader's up to this index. */
  match = 0;
  next: number;
  pendingSnapshot = 0;
  /** Ticks since the leader began to send the snapshot. */
  snapshotTicks = 0;
  /**
   * True if an append was sent in the `probe` state. The leader then sends no further append until
   * it gets the reply to that append or to a heartbeat.
   */
  probeSent = false;
  /**
   * Forces an append even without new entries. The reply reveals whether an earlier append was
   * lost.
   */
  forced = false;
  /**
   * The index of the log entry that added the member to the group. It is 0 unless this leader
   * applied that entry.
   */
  joined = 0;
  /** The highest commit index that the member has reported. */
  commit = 0;
  /** The commit index that the last append carried. */
  sentCommit = 0;
  /** Whether the leader has heard from the member since the last quorum check. */
  recentActive = false;
  /**
   * Ticks since the member's last message, or since the member was added. If the member did not
   * answer during the last election, this counter starts at the election timeout, so the member
   * counts as silent at once.
   */
  silentTicks = 0;
  /** The last heartbeat round that the member answered. */
  ackedRound = 0;
  regressed = false;

  constructor(
    id: RaftId,
    learner: boolean,
    next: number,
    window: { readonly messages: number; readonly bytes: number },
  ) {
    this.id = id;
    this.learner = learner;
    this.next = next;
    this.inflights = new Inflights(window.messages, window.bytes);
  }

  paused(): boolean {
    if (this.state === "probe") return this.probeSent;
    return this.state === "snapshot" || this.inflights.full();
  }

  becomeProbe(): void {
    this.next = this.state === "snapshot"
      ? Math.max(this.match, this.pendingSnapshot) + 1
      : this.match + 1;
    this.#enter("probe");
  }

  becomeReplicate(): void {
    this.#enter("replicate");
    this.next = this.match + 1;
  }

  becomeSnapshot(index: number): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.probeSent = false;
    this.pendingSnapshot = 0;
    this.snapshotTicks = 0;
    this.inflights.reset();
  }

  /** Records that an append was sent with `count` entries, starting at index `next`. */
  sent(count: number, bytes: number): void {
    if (this.state === "probe") {
      this.probeSent = true;
    } else if (count > 0) {
      this.next += count;
      this.inflights.add(this.next - 1, bytes);
    }
  }

  /**
   * Records that the member has persisted all entries up to `index`. Returns `false` if this was
   * already known.
   */
  acknowledge(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = Math.max(this.next, index + 1);
    this.probeSent = false;
    return true;
  }

  /**
   * Handles the member's rejection of an append. The parameter `rejected` is the `prevIndex` of
   * that append, and `hint` is the last index at which the two logs can agree. Returns `false` if
   * the rejection is outdated.
   */
  reject(rejected: number, hint: number): boolean {
    if (this.state === "replicate") {
      if (rejected <= this.match) return false;
      this.becomeProbe();
      return true;
    }
    if (this.next - 1 !== rejected) return false;
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
    this.probeSent = false;
    return true;
  }

  /**
   * Whether the member was heard from within an election timeout. Unlike `recentActive`, this does
   * not turn false between a quorum check and the next heartbeat reply.
   */
  isHeard(electionTicks: number): boolean {
    return this.silentTicks < electionTicks;
  }

  status(electionTicks: number): PeerStatus {
    return {
      id: this.id,
      learner: this.learner,
      match: this.match,
      next: this.next,
      state: this.state,
      recentActive: this.isHeard(electionTicks),
      silentTicks: this.silentTicks,
      inflight: this.inflights.count,
      pendingSnapshot: this.pendingSnapshot,
      regressed: this.regressed,
    };
  }
}
