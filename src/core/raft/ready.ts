import type { Message } from "./message.ts";
import type { Entry, HardState, RaftId, Role, Snapshot } from "./types.ts";

/** State that is not persisted. */
export interface SoftState {
  /** Empty while unknown. */
  readonly leader: RaftId | "";
  readonly role: Role;
}

/** A read may be served once the state machine has applied `index`. */
export interface ReadState {
  readonly context: string;
  readonly index: number;
}

/**
 * Reports that this member's log is shorter than the log that it once acknowledged. Either its disk
 * was restored from an old image, or the disk confirmed a sync that did not happen. Once this is
 * detected, the member no longer votes, campaigns or acknowledges entries.
 */
export interface Regression {
  /** The index of a committed entry that this member once reported as persisted. */
  readonly expected: number;
  readonly lastIndex: number;
  /** The peer that reported `expected`. */
  readonly from: RaftId;
}

/**
 * A batch of work for the caller of the raft core, which must do these steps in order:
 *
 * 1. send `messagesEarly` (a leader's appends and heartbeats need not wait for its own disk);
 * 2. persist `snapshot`, then `entries` (which replace everything stored from the first one's index
 *    on), then `hardState`, all in one transaction, synced when `mustSync`; and update the
 *    {@link RaftLogStorage};
 * 3. send `messages`;
 * 4. apply `snapshot`, then `committed` in order, passing each `conf` entry to `applyConfChange`;
 * 5. call `advance()`; answer the `readStates` whose index is applied.
 *
 * `step`, `tick` and `propose` may be called between `ready()` and `advance()`, but `ready()` must
 * not be called again. If step 2 fails, the process must stop using this core, because the state of
 * the disk is unknown.
 */
export interface Ready {
  /** Present only if the hard state has changed since the previous Ready. */
  readonly hardState?: HardState;
  /**
   * Whether the writes in step 2 of {@link Ready} must be synced to disk. A change to the commit
   * index alone needs a sync only if it commits a membership change. If a crash lost that commit
   * index, this member could be left waiting for the vote of a removed member.
   */
  readonly mustSync: boolean;
  readonly entries: readonly Entry[];
  readonly snapshot?: Snapshot;
  /** The entries to apply. They may overlap with `entries`, but never with the snapshot. */
  readonly committed: readonly Entry[];
  readonly messagesEarly: readonly Message[];
  readonly messages: readonly Message[];
  readonly readStates: readonly ReadState[];
  /** Present only if the soft state has changed since the previous Ready. */
  readonly softState?: SoftState;
  /**
   * Set once, in the first Ready after the member detected that it lost data. The node must be
   * taken out of service.
   */
  readonly regressed?: Regression;
}
