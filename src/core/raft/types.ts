/** The basic types of the raft core. */
/** The node id of a manager. Ids are ordered as strings. */
export type RaftId = string;

/** `conf` entries carry an encoded {@link ConfChange} (see `conf_change.ts`). */
export type EntryType = "normal" | "conf";

/** One position of the replicated log. A normal entry without data is a leader's no-op. */
export interface Entry {
  /** The first entry has index 1. */
  readonly index: number;
  readonly term: number;
  readonly type: EntryType;
  /** Never copied, so the bytes must not change once the entry exists. */
  readonly data: Uint8Array;
}

/**
 * The state that a member must never lose (Figure 2 of the Raft paper, "persistent state"), and its
 * commit index.
 */
export interface HardState {
  readonly term: number;
  readonly vote: RaftId | "";
  readonly commit: number;
}

/** The members at one index of the log. Both lists are sorted and share no id. */
export interface ConfState {
  readonly voters: readonly RaftId[];
  readonly learners: readonly RaftId[];
}

export interface SnapshotMeta {
  /** The index and term of the last entry that the snapshot covers. */
  readonly index: number;
  readonly term: number;
  readonly conf: ConfState;
}

/**
 * The state of the state machine after applying the entry at `meta.index`. The snapshot replaces
 * all log entries up to and including that entry.
 */
export interface Snapshot {
  readonly meta: SnapshotMeta;
  readonly data: Uint8Array;
}

/**
 * A membership change that affects one member. Members join as learners and become voters once they
 * have caught up.
 */
export type ConfChange =
  | { readonly type: "add-learner"; readonly id: RaftId; readonly context?: Uint8Array }
  /** Makes a learner a voter. */
  | { readonly type: "promote"; readonly id: RaftId; readonly context?: Uint8Array }
  /** Removes a voter or learner. */
  | { readonly type: "remove"; readonly id: RaftId; readonly context?: Uint8Array }
  /** Only in the first entries of a new cluster ({@link import("./conf_change.ts").bootstrap}). */
  | { readonly type: "add-voter"; readonly id: RaftId; readonly context?: Uint8Array };

export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

/** The persisted log, which the core reads synchronously. */
export interface RaftLogStorage {
  /**
   * `conf` is the membership at the index {@link RaftConfig.applied}. After a start from a
   * snapshot, this is the membership in the snapshot.
   */
  initialState(): { readonly hardState: HardState; readonly conf: ConfState };
  /** The first index that `entries` can return: 1, or the one after the compacted prefix. */
  firstIndex(): number;
  /** The last persisted index; `firstIndex() - 1` when there are no entries. */
  lastIndex(): number;
  /** The term of the entry at `index`; undefined outside `firstIndex() - 1 .. lastIndex()`. */
  term(index: number): number | undefined;
  /**
   * Returns the entries `lo` to `hi - 1`. The list is shortened to fit in `maxBytes`, but the first
   * entry is returned even if it is larger. `lo` and `hi` must be within
   * `firstIndex() .. lastIndex() + 1`.
   */
  entries(lo: number, hi: number, maxBytes: number): readonly Entry[];
  /** The newest snapshot; undefined when none is available right now (the core asks again). */
  snapshot(): Snapshot | undefined;
}
