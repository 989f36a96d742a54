import type { RaftState } from "./state.ts";
import type { VoteReply, VoteRequest } from "./message.ts";
import { maybeCommit } from "./replication.ts";
import type { RaftId } from "./types.ts";

/**
 * Elections: §5.2 and §5.4.1 of the Raft paper; in the dissertation, §9.6 (pre-vote), §4.2.3
 * (disruptive servers) and §3.10 (transfer). Both sources are cited in full in `rules.ts`.
 */

/** Number of ticks after which an unanswered vote request is sent again, in case it was lost. */
const RETRY_TICKS = 2;
/**
 * After the connection to the leader has closed, voters campaign in turn, this many ticks apart.
 */
const SUCCESSION_TICKS = 2;
/** Bytes of entries read at a time when searching for membership changes. */
const SCAN_BYTES = 4 * 1024 * 1024;

/** Starts an election if this member may lead; otherwise does nothing. */
export function maybeCampaign(s: RaftState, kind: "pre-vote" | "transfer"): void {
  if (s.role === "leader" || s.regressed || !mayLead(s)) return;
  if (kind === "transfer") return becomeCandidate(s, true);
  s.becomePreCandidate();
  s.votes.set(s.id, true);
  if (!countVotes(s)) requestVotes(s, false);
}

/**
 * True if this member may become leader: it must be a voter, and must know the current membership.
 * The second condition matters when, for example, a member rejoins under its old id and replays old
 * entries. Those entries may name the member as the only voter. Without the condition, the member
 * would then elect itself.
 */
function mayLead(s: RaftState): boolean {
  return s.isVoter(s.id) && s.log.applied >= s.config.joinedIndex &&
    s.log.snapshotMeta() === undefined && !hasUnappliedConf(s);
}

/**
 * Whether a committed membership change is not applied here yet. Other members may already use the
 * new membership, so an election by the old membership could produce a second leader.
 */
function hasUnappliedConf(s: RaftState): boolean {
  for (let from = s.log.applied + 1; from <= s.log.committed;) {
    const entries = s.log.slice(from, s.log.committed + 1, SCAN_BYTES);
    if (entries === undefined || entries.some((entry) => entry.type === "conf")) return true;
    from += entries.length;
  }
  return false;
}

function becomeCandidate(s: RaftState, force: boolean): void {
  s.becomeCandidate();
  // This member's own vote counts once it is on disk: see `countOwnVote`.
  requestVotes(s, force);
}

/** Counts a candidate's vote for itself. Call it once the hard state with this vote is on disk. */
export function countOwnVote(s: RaftState): void {
  if (s.role !== "candidate") return;
  s.votes.set(s.id, true);
  countVotes(s);
}

/** Sends a vote request to each voter that has not answered. */
function requestVotes(s: RaftState, force: boolean): void {
  const type = s.role === "candidate" ? "vote" : "pre-vote";
  const term = s.role === "candidate" ? s.term : s.term + 1;
  for (const to of s.conf.voters) {
    if (to === s.id || s.votes.has(to)) continue;
    s.send({
      type,
      from: s.id,
      to,
      term,
      lastIndex: s.log.lastIndex(),
      lastTerm: s.log.lastTerm(),
      force,
      expect: s.expectOf(to),
    });
  }
}

/** Changes this member's role if the votes decide the election. Returns whether they do. */
function countVotes(s: RaftState): boolean {
  let granted = 0;
  let rejected = 0;
  for (const id of s.conf.voters) {
    const vote = s.votes.get(id);
    if (vote === true) granted++;
    else if (vote === false) rejected++;
  }
  if (granted >= s.quorum()) {
    if (s.role === "pre-candidate") {
      becomeCandidate(s, false);
    } else {
      s.becomeLeader();
      maybeCommit(s);
    }
    return true;
  }
  if (rejected > s.conf.voters.length - s.quorum()) {
    s.becomeFollower(s.term, "");
    return true;
  }
  return false;
}

/** A tick of a follower or candidate. */
export function tickElection(s: RaftState): void {
  s.electionElapsed++;
  if (s.electionElapsed >= s.electionTimeout) {
    s.electionElapsed = 0;
    // Stop following the silent leader, even if this member may not campaign.
    s.leader = "";
    maybeCampaign(s, "pre-vote");
    return;
  }
  if (s.role !== "follower" && s.electionElapsed % RETRY_TICKS === 0) requestVotes(s, false);
}

/**
 * Returns the number of ticks until this member has something to do, capped at half an election
 * timeout. The caller may deliver that many ticks in one batch. With the cap, a member whose
 * process was paused reads its queued messages before it campaigns.
 */
export function electionIdleTicks(s: RaftState): number {
  const ticks = Math.min(s.electionTimeout - s.electionElapsed, s.config.electionTicks >> 1);
  if (s.role === "follower") return ticks;
  return Math.min(ticks, RETRY_TICKS - s.electionElapsed % RETRY_TICKS);
}

/**
 * Call when the connection to the leader has closed. The leader has probably stopped, so this
 * member campaigns before the election timeout. Voters take turns by id to avoid a split vote.
 */
export function leaderLost(s: RaftState): void {
  if (s.role !== "follower" || s.leader === "" || s.leader === s.id) return;
  const lost = s.leader;
  s.becomeFollower(s.term, "");
  const rank = s.conf.voters.filter((id) => id !== lost).indexOf(s.id);
  if (rank >= 0) s.electionTimeout = Math.min(s.electionTimeout, 1 + rank * SUCCESSION_TICKS);
}

/** Whether this member ignores `m` because it has heard from its leader recently. */
export function isDisruptive(s: RaftState, m: VoteRequest): boolean {
  return m.term > s.term && !m.force && s.inLease();
}

/** Handles a vote request of this member's term, or a pre-vote request of this or a later term. */
export function handleVoteRequest(s: RaftState, m: VoteRequest): void {
  const mayVote = m.type === "pre-vote" && m.term > s.term
    ? true
    : s.rules.mayVote(s.vote, s.leader, m.from);
  const upToDate = s.rules.logUpToDate(
    { term: m.lastTerm, index: m.lastIndex },
    { term: s.log.lastTerm(), index: s.log.lastIndex() },
  );
  const granted = m.term >= s.term && mayVote && upToDate &&
    s.log.lastIndex() >= s.config.joinedIndex;
  if (granted && m.type === "vote") {
    s.vote = m.from;
    s.electionElapsed = 0;
  }
  reply(s, m, granted);
}

function reply(s: RaftState, m: VoteRequest, granted: boolean): void {
  s.send({
    type: m.type === "vote" ? "vote-reply" : "pre-vote-reply",
    from: s.id,
    to: m.from,
    // A reply that grants a pre-vote carries the term of the coming election. A refusal carries
    // this member's current term.
    term: granted ? m.term : s.term,
    reject: !granted,
    expect: s.expectOf(m.from),
    commit: s.log.committed,
    commitTerm: s.log.term(s.log.committed) ?? 0,
  });
}

/**
 * Refuses a request from an earlier term. The reply carries the current term, so the sender can
 * catch up.
 */
export function refuseVote(s: RaftState, m: VoteRequest): void {
  reply(s, m, false);
}

/**
 * Adopts the commit index from a vote reply, if this member's log has the same entry at that index
 * as the voter's log. The term of the reply itself does not matter. This is safe because two logs
 * with the same term at an index also agree on all earlier entries (Raft paper, §5.3).
 */
export function learnCommit(s: RaftState, m: VoteReply): void {
  if (s.role === "leader" || m.commitTerm === 0 || s.log.term(m.commit) !== m.commitTerm) return;
  s.log.commitTo(m.commit);
}

export function handleVoteReply(s: RaftState, m: VoteReply): void {
  const expected = s.role === "candidate"
    ? "vote-reply"
    : s.role === "pre-candidate"
    ? "pre-vote-reply"
    : undefined;
  if (m.type !== expected || s.votes.has(m.from)) return;
  s.votes.set(m.from, !m.reject);
  countVotes(s);
}

/** Campaigns at once, without a pre-vote, because the leader asks for it. */
export function handleTimeoutNow(s: RaftState, from: RaftId): void {
  if (from === s.leader && s.isVoter(s.id)) maybeCampaign(s, "transfer");
}
