import type { Entry, RaftId, Snapshot } from "./types.ts";

interface Envelope {
  readonly from: RaftId;
  readonly to: RaftId;
  /**
   * The sender's term. Pre-vote requests and granted pre-votes are the exception: they carry the
   * term of the upcoming election.
   */
  readonly term: number;
}

/**
 * `RequestVote` of the Raft paper (§5.2). Before the election, a `pre-vote` asks whether the sender
 * could win, without changing any member's term (dissertation §9.6).
 */
export interface VoteRequest extends Envelope {
  readonly type: "pre-vote" | "vote";
  readonly lastIndex: number;
  readonly lastTerm: number;
  /**
   * Set during a leadership transfer: the receiver may grant its vote even though it still hears
   * from the current leader.
   */
  readonly force: boolean;
  /** See {@link Heartbeat.expect}. */
  readonly expect: number;
}

export interface VoteReply extends Envelope {
  readonly type: "pre-vote-reply" | "vote-reply";
  readonly reject: boolean;
  /** See {@link Heartbeat.expect}. */
  readonly expect: number;
  /**
   * The sender's commit index, and the term of the entry at that index. If the receiver's log has
   * this entry, the receiver learns that the entry is committed.
   *
   * This prevents an election deadlock. Suppose that voter B is removed, and the only other voter,
   * A, does not know that the removal is committed. A still asks for B's vote, and B refuses
   * because its log is longer. From B's reply, A learns that it no longer needs that vote.
   */
  readonly commit: number;
  readonly commitTerm: number;
}

/** `AppendEntries` (§5.3). */
export interface Append extends Envelope {
  readonly type: "append";
  readonly prevIndex: number;
  readonly prevTerm: number;
  readonly entries: readonly Entry[];
  readonly commit: number;
  /** See {@link Heartbeat.expect}. */
  readonly expect: number;
}

export interface AppendReply extends Envelope {
  readonly type: "append-reply";
  readonly reject: boolean;
  /**
   * On success: the index up to which the sender's log matches the leader's. On rejection: the
   * append's `prevIndex`.
   */
  readonly index: number;
  /** On rejection: the largest index at which the logs may match, and the term of that entry. */
  readonly hintIndex: number;
  readonly hintTerm: number;
  /** See {@link HeartbeatReply.commit}. */
  readonly commit: number;
}

/** Shows that the leader is alive; never carries entries. */
export interface Heartbeat extends Envelope {
  readonly type: "heartbeat";
  /** The leader's commit index, but never beyond what the receiver acknowledged in this term. */
  readonly commit: number;
  /**
   * Number of the leader's heartbeat round. Once a majority has replied, the reads waiting for this
   * round are confirmed (dissertation §6.4).
   */
  readonly round: number;
  /**
   * A committed index that the receiver is known to have persisted, 0 if none. A receiver whose log
   * is shorter has lost data that it acknowledged.
   */
  readonly expect: number;
  /**
   * The committed index that each member is known to have persisted. The list is sent to every
   * member, so that it survives the loss of the leader.
   */
  readonly known: readonly (readonly [id: RaftId, index: number])[];
  /** Announces a pause: see `pause.ts`. */
  readonly pause?: true;
}

export interface HeartbeatReply extends Envelope {
  readonly type: "heartbeat-reply";
  readonly round: number;
  /**
   * The sender's commit index. The sender has persisted every membership change up to this index.
   */
  readonly commit: number;
  /** The sender has detected that it lost data: see `Regression`. */
  readonly regressed: boolean;
}

/** `InstallSnapshot` (§7) in one piece; the transport cuts it into chunks. */
export interface InstallSnapshot extends Envelope {
  readonly type: "snapshot";
  readonly snapshot: Snapshot;
}

/** Asks the receiver to campaign at once (dissertation §3.10). */
export interface TimeoutNow extends Envelope {
  readonly type: "timeout-now";
}

/** A follower asks the leader to transfer leadership to `transferee`. */
export interface Transfer extends Envelope {
  readonly type: "transfer";
  readonly transferee: RaftId;
}

/** A follower asks for an index at which a read is linearizable (dissertation §6.4). */
export interface ReadIndexRequest extends Envelope {
  readonly type: "read-index";
  readonly context: string;
}

export interface ReadIndexReply extends Envelope {
  readonly type: "read-index-reply";
  readonly context: string;
  readonly index: number;
}

export type Message =
  | VoteRequest
  | VoteReply
  | Append
  | AppendReply
  | Heartbeat
  | HeartbeatReply
  | InstallSnapshot
  | TimeoutNow
  | Transfer
  | ReadIndexRequest
  | ReadIndexReply;
