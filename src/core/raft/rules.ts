/**
 * The rules on which Raft's safety rests, which the simulator breaks one at a time. Section numbers
 * are those of "In Search of an Understandable Consensus Algorithm" (extended version), and
 * "Dissertation" is Ongaro's "Consensus: Bridging Theory and Practice".
 */

/** The last entry of a log. */
export interface LogPosition {
  readonly term: number;
  readonly index: number;
}

export interface Rules {
  /** The size of a majority, given the number of voters (§5.2). */
  quorum(voters: number): number;
  /**
   * Each member votes for at most one candidate per term, first come first served (§5.2). `vote` is
   * this member's earlier vote in the term, and `leader` the term's known leader; both may be
   * empty.
   */
  mayVote(vote: string, leader: string, candidate: string): boolean;
  /** A candidate's log must be at least as up to date as the voter's (§5.4.1). */
  logUpToDate(candidate: LogPosition, own: LogPosition): boolean;
  /**
   * A follower accepts new entries only if its log matches the leader's log at the preceding index
   * (§5.3).
   */
  logMatches(ownTerm: number | undefined, prevTerm: number): boolean;
  /** Only entries of the leader's own term are committed by counting replicas (§5.4.2). */
  mayCommit(entryTerm: number, currentTerm: number): boolean;
  /**
   * A leader answers a read only after a quorum has answered a heartbeat that was sent after the
   * read arrived (dissertation §6.4).
   */
  readConfirmed(acks: number, quorum: number): boolean;
  /**
   * Only one membership change may be in progress at a time. A leader may not start a change until
   * it has committed an entry in its own term.
   */
  mayChangeConf(pendingIndex: number, applied: number, committedInTerm: boolean): boolean;
}

export const PAPER_RULES: Rules = {
  quorum: (voters) => (voters >> 1) + 1,
  mayVote: (vote, leader, candidate) => vote === candidate || (vote === "" && leader === ""),
  logUpToDate: (candidate, own) =>
    candidate.term > own.term || (candidate.term === own.term && candidate.index >= own.index),
  logMatches: (ownTerm, prevTerm) => ownTerm === prevTerm,
  mayCommit: (entryTerm, currentTerm) => entryTerm === currentTerm,
  readConfirmed: (acks, quorum) => acks >= quorum,
  mayChangeConf: (pendingIndex, applied, committedInTerm) =>
    committedInTerm && pendingIndex <= applied,
};
