import { assert } from "../../base/assert.ts";
import { isMember } from "./conf_change.ts";
import { beginPause, endPause } from "./pause.ts";
import type { RaftState } from "./state.ts";
import type { Append, Heartbeat, InstallSnapshot, Message } from "./message.ts";

/** The follower's side of replication: §5.3 and §7 of the Raft paper. */

/** Records the sender as the leader of this term. */
export function acceptLeader(s: RaftState, m: Append | Heartbeat | InstallSnapshot): void {
  if (s.role !== "follower") s.becomeFollower(m.term, m.from);
  assert(
    s.leader === "" || s.leader === m.from,
    `${s.leader} and ${m.from} both lead term ${s.term}`,
  );
  // A closed connection shortens the timeout (`leaderLost`). Two messages with a tick between them
  // show that the leader is alive. One message does not: it may be the last of a dead leader.
  const isAlive = s.leader === m.from && s.electionElapsed > 0;
  const { electionTicks } = s.config;
  if (isAlive && s.electionTimeout < electionTicks) s.electionTimeout += electionTicks;
  s.electionElapsed = 0;
  s.leader = m.from;
  if (m.type === "heartbeat" && m.pause) beginPause(s);
  else endPause(s);
}

export function handleAppend(s: RaftState, m: Append): void {
  const { log } = s;
  if (m.prevIndex < log.committed) {
    // This append is delayed or a duplicate. This log's committed entries always match the leader's
    // log, so acknowledge everything up to the commit index.
    acknowledge(s, m, log.committed);
    return;
  }
  const ownTerm = log.term(m.prevIndex);
  if (ownTerm !== undefined && s.rules.logMatches(ownTerm, m.prevTerm)) {
    log.merge(m.entries);
    const last = m.prevIndex + m.entries.length;
    log.commitTo(Math.min(m.commit, last));
    acknowledge(s, m, last);
    return;
  }
  const hint = log.findConflictByTerm(m.prevIndex, m.prevTerm);
  s.send({
    type: "append-reply",
    from: s.id,
    to: m.from,
    term: s.term,
    reject: true,
    index: m.prevIndex,
    hintIndex: hint.index,
    hintTerm: hint.term,
    commit: log.committed,
  });
}

export function handleHeartbeat(s: RaftState, m: Heartbeat): void {
  for (const [id, index] of m.known) {
    if (isMember(s.conf, id)) s.remember(id, index);
  }
  // `checkRegression` has already verified that the log contains index `m.commit`.
  s.log.commitTo(m.commit);
  s.send({
    type: "heartbeat-reply",
    from: s.id,
    to: m.from,
    term: s.term,
    round: m.round,
    commit: s.log.committed,
    regressed: false,
  });
}

export function handleSnapshot(s: RaftState, m: InstallSnapshot): void {
  const { log } = s;
  const { index, term } = m.snapshot.meta;
  if (index > log.committed) {
    // A log that already contains the snapshot's last entry can stay as it is.
    if (log.term(index) === term) log.commitTo(index);
    else log.restore(m.snapshot);
  }
  acknowledge(s, m, log.committed);
}

/**
 * Tells the leader that this log matches the leader's up to `index`. The reply is only sent once
 * those entries are on disk.
 */
function acknowledge(s: RaftState, m: Message, index: number): void {
  s.send({
    type: "append-reply",
    from: s.id,
    to: m.from,
    term: s.term,
    reject: false,
    index,
    hintIndex: 0,
    hintTerm: 0,
    commit: s.log.committed,
  });
}

/**
 * Detects whether this member has lost entries that it once acknowledged. Other members remember a
 * committed index that this member has persisted, and include that index in their messages. If this
 * member's log ends before that index, entries were lost. Returns `true` when `m` must be ignored.
 */
export function checkRegression(s: RaftState, m: Message): boolean {
  if (!s.regressed) {
    let expected = 0;
    if ("expect" in m && m.expect >= s.config.joinedIndex) expected = m.expect;
    if (m.type === "heartbeat" && m.term >= s.term) expected = Math.max(expected, m.commit);
    const lastIndex = s.log.lastIndex();
    if (expected <= lastIndex) return false;
    s.becomeFollower(s.term, "");
    s.regressed = { expected, lastIndex, from: m.from };
  }
  if (m.type === "heartbeat" && m.term >= s.term) {
    s.send({
      type: "heartbeat-reply",
      from: s.id,
      to: m.from,
      // This reply acknowledges nothing, so it may carry a term that this member has not persisted.
      term: m.term,
      round: 0,
      commit: 0,
      regressed: true,
    });
  }
  return true;
}
