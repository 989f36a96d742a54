import { assert } from "../../base/assert.ts";
import { entryBytes } from "./size.ts";
import { beginPause, endPause, mayPause } from "./pause.ts";
import type { Progress } from "./progress.ts";
import { answerReads, releaseReads } from "./reads.ts";
import type { RaftState } from "./state.ts";
import type { AppendReply, HeartbeatReply } from "./message.ts";
import type { Entry, RaftId } from "./types.ts";

/**
 * The leader's side of replication: §5.3, §5.4.2 and §7 of the Raft paper; check-quorum
 * (dissertation §6.2).
 */

/** Maximum number of appends to one follower per Ready; the rest follow in the next Ready. */
const MAX_APPENDS_PER_FLUSH = 64;
/**
 * A snapshot is considered lost after this many election timeouts without a `reportSnapshot` call
 * or an acknowledgement from the follower.
 */
const SNAPSHOT_PATIENCE = 60;
/**
 * The number of heartbeats per election timeout while the cluster is idle. With this value, a
 * follower can miss two heartbeats in a row without starting an election.
 */
const QUIET_HEARTBEATS = 3;

/** Sends followers the entries that they lack. Called once per Ready. */
export function flush(s: RaftState): void {
  if (s.role !== "leader") return;
  if (s.reads.needsRound()) {
    endPause(s);
    broadcastHeartbeat(s);
  }
  if (!s.flushNeeded) return;
  endPause(s);
  s.flushNeeded = false;
  for (const progress of s.progress.values()) {
    if (progress.id === s.id) continue;
    sendAppends(s, progress, progress.forced || progress.sentCommit < s.log.committed);
  }
}

function sendAppends(s: RaftState, progress: Progress, allowEmpty: boolean): void {
  if (!maybeAppend(s, progress, allowEmpty)) return;
  for (let n = 1; maybeAppend(s, progress, false); n++) {
    if (n < MAX_APPENDS_PER_FLUSH) continue;
    s.flushNeeded = true;
    return;
  }
}

/**
 * Sends one append or a snapshot. Returns `false` when there is nothing to send, or when the member
 * must answer first.
 */
function maybeAppend(s: RaftState, progress: Progress, allowEmpty: boolean): boolean {
  const { log } = s;
  const full = progress.paused();
  if (full && !(progress.forced && progress.state === "replicate")) return false;
  const prevIndex = progress.next - 1;
  const prevTerm = log.term(prevIndex);
  const entries: readonly Entry[] | undefined = prevTerm === undefined
    ? undefined
    : full
    ? []
    : log.slice(progress.next, log.lastIndex() + 1, s.config.maxMessageBytes);
  if (prevTerm === undefined || entries === undefined) return maybeSnapshot(s, progress);
  if (entries.length === 0 && !allowEmpty && progress.state !== "probe") return false;
  progress.forced = false;
  let bytes = 0;
  for (const entry of entries) bytes += entryBytes(entry);
  s.send({
    type: "append",
    from: s.id,
    to: progress.id,
    term: s.term,
    prevIndex,
    prevTerm,
    entries,
    commit: log.committed,
    expect: s.expectOf(progress.id),
  });
  progress.sent(entries.length, bytes);
  progress.sentCommit = log.committed;
  return true;
}

function maybeSnapshot(s: RaftState, progress: Progress): boolean {
  // A silent member would not receive the snapshot: wait until it is heard from.
  if (!progress.recentActive) return false;
  const snapshot = s.log.snapshotToSend();
  if (snapshot === undefined) return false;
  progress.forced = false;
  progress.becomeSnapshot(snapshot.meta.index);
  s.send({ type: "snapshot", from: s.id, to: progress.id, term: s.term, snapshot });
  return true;
}

/** Sends a last append to a removed member, so that it can learn of its removal. */
export function sendFarewell(s: RaftState, progress: Progress): void {
  progress.forced = true;
  maybeAppend(s, progress, true);
}

function broadcastHeartbeat(s: RaftState): void {
  const { committed } = s.log;
  for (const progress of s.progress.values()) {
    s.remember(progress.id, Math.min(progress.match, committed));
  }
  const known: (readonly [RaftId, number])[] = [];
  for (const [id, progress] of s.progress) {
    const index = id === s.id ? Math.min(progress.match, committed) : s.expectOf(id);
    if (index > 0) known.push([id, index]);
  }
  const round = ++s.reads.round;
  s.quiet = isSettled(s);
  s.idleHeartbeats = s.quiet && s.reads.size === 0 ? s.idleHeartbeats + 1 : 0;
  const pause = mayPause(s);
  if (pause) beginPause(s);
  for (const progress of s.progress.values()) {
    if (progress.id === s.id) continue;
    s.send({
      type: "heartbeat",
      from: s.id,
      to: progress.id,
      term: s.term,
      commit: Math.min(progress.match, committed),
      round,
      expect: s.expectOf(progress.id),
      known,
      ...(pause && { pause }),
    });
  }
}

/**
 * Whether every other member has answered recently and has reported a commit index that covers the
 * leader's whole log.
 */
function isSettled(s: RaftState): boolean {
  const lastIndex = s.log.lastIndex();
  const quietTicks = quietPeriod(s);
  for (const progress of s.progress.values()) {
    if (progress.id === s.id) continue;
    if (progress.commit < lastIndex || progress.silentTicks > quietTicks) return false;
  }
  return true;
}

function quietPeriod(s: RaftState): number {
  const { heartbeatTicks, electionTicks } = s.config;
  return Math.max(heartbeatTicks, Math.floor(electionTicks / QUIET_HEARTBEATS));
}

/**
 * Ticks between two heartbeats. The interval is longer while the cluster is idle: all members are
 * responsive and up to date, and no read is pending. The followers' election timeout does not
 * change, so they detect a lost leader just as fast.
 */
function heartbeatPeriod(s: RaftState): number {
  const isQuiet = s.quiet && s.reads.size === 0 && isSettled(s);
  return isQuiet ? quietPeriod(s) : s.config.heartbeatTicks;
}

/**
 * Returns the number of ticks until the next heartbeat. A quorum check that is due earlier waits
 * for that heartbeat. The delay is harmless: the check only matters when a member is silent, and
 * the heartbeat interval is then short.
 */
export function leaderIdleTicks(s: RaftState): number {
  return s.progress.size === 1 ? Infinity : heartbeatPeriod(s) - s.heartbeatElapsed;
}

export function tickLeader(s: RaftState): void {
  s.heartbeatElapsed++;
  s.electionElapsed++;
  for (const progress of s.progress.values()) {
    if (progress.id === s.id) continue;
    progress.silentTicks++;
    if (progress.state !== "snapshot") continue;
    progress.snapshotTicks++;
    if (progress.snapshotTicks >= SNAPSHOT_PATIENCE * s.config.electionTicks) {
      progress.pendingSnapshot = 0;
      progress.becomeProbe();
    }
  }
  if (s.electionElapsed >= s.config.electionTicks) {
    s.electionElapsed = 0;
    // Abort any leadership transfer: the transferee had a whole election timeout to take over
    // (dissertation §3.10).
    s.transferee = "";
    if (!checkQuorum(s)) {
      s.becomeFollower(s.term, "");
      return;
    }
  }
  if (s.heartbeatElapsed >= heartbeatPeriod(s)) {
    s.heartbeatElapsed = 0;
    broadcastHeartbeat(s);
  }
}

/** True if the leader has heard from a majority of voters since the last call. */
function checkQuorum(s: RaftState): boolean {
  let active = 0;
  for (const progress of s.progress.values()) {
    if (!progress.learner && (progress.id === s.id || progress.recentActive)) active++;
    if (progress.id !== s.id) progress.recentActive = false;
  }
  return active >= s.quorum();
}

export function handleAppendReply(s: RaftState, m: AppendReply): void {
  const progress = s.progress.get(m.from);
  if (progress === undefined) return;
  heard(progress);
  progress.commit = Math.max(progress.commit, m.commit);
  maybeResign(s);
  // The leader may have stepped down in `maybeResign`.
  if (s.role !== "leader") return;
  if (m.reject) {
    let hint = m.hintIndex;
    if (m.hintTerm > 0) hint = s.log.findConflictByTerm(hint, m.hintTerm).index;
    if (progress.reject(m.index, hint)) s.flushNeeded = true;
    return;
  }
  assert(
    m.index <= s.log.lastIndex(),
    `member ${m.from} acknowledged entry ${m.index}, the leader has ${s.log.lastIndex()}`,
  );
  const wasPaused = progress.paused();
  const news = progress.acknowledge(m.index);
  if (!news && !(progress.state === "probe" && progress.match === m.index)) return;
  if (progress.state === "probe") {
    progress.becomeReplicate();
    s.flushNeeded = true;
  } else if (progress.state === "snapshot") {
    if (progress.match + 1 >= s.log.firstIndex()) {
      progress.becomeReplicate();
      s.flushNeeded = true;
    }
  } else {
    progress.inflights.freeTo(m.index);
    if (wasPaused) s.flushNeeded = true;
  }
  maybeCommit(s);
  maybeHandOver(s, progress);
}

export function handleHeartbeatReply(s: RaftState, m: HeartbeatReply): void {
  const progress = s.progress.get(m.from);
  if (progress === undefined) return;
  progress.regressed = m.regressed;
  // Replies from a member that lost data do not count for quorum checks or read confirmations.
  if (m.regressed) return;
  heard(progress);
  progress.commit = Math.max(progress.commit, m.commit);
  maybeResign(s);
  if (s.role !== "leader") return;
  progress.probeSent = false;
  if (progress.match < s.log.lastIndex() || progress.state === "probe") {
    progress.forced = true;
    s.flushNeeded = true;
  }
  if (m.round > progress.ackedRound) {
    progress.ackedRound = m.round;
    answerReads(s);
  }
}

function heard(progress: Progress): void {
  progress.recentActive = true;
  progress.silentTicks = 0;
}

/** Acknowledges the entries on the leader's own disk, so that they count towards the majority. */
export function acknowledgeOwn(s: RaftState): void {
  if (s.role !== "leader") return;
  if (s.progress.get(s.id)?.acknowledge(s.log.stable)) maybeCommit(s);
}

/**
 * Commits the entries that a majority has persisted, provided that the last one is from the current
 * term (§5.4.2).
 */
export function maybeCommit(s: RaftState): void {
  const matches: number[] = [];
  for (const progress of s.progress.values()) {
    if (!progress.learner) matches.push(progress.match);
  }
  const quorum = s.quorum();
  if (matches.length < quorum) return;
  matches.sort((a, b) => b - a);
  const index = matches[quorum - 1]!;
  if (index <= s.log.committed) return;
  if (!s.rules.mayCommit(s.log.term(index) ?? 0, s.term)) return;
  s.log.commitTo(index);
  s.flushNeeded = true;
  releaseReads(s);
}

/**
 * During a leadership transfer, checks whether the intended leader has the whole log. If so, tells
 * that member to start an election at once.
 */
function maybeHandOver(s: RaftState, progress: Progress): void {
  if (s.transferee !== progress.id || progress.match !== s.log.lastIndex()) return;
  sendTimeoutNow(s, progress.id);
}

export function sendTimeoutNow(s: RaftState, to: RaftId): void {
  endPause(s);
  s.send({ type: "timeout-now", from: s.id, to, term: s.term });
}

/**
 * Makes a removed leader step down once a majority of the remaining voters know that the removal is
 * committed. Until then, the voters still count the leader as a member, and an election might wait
 * for the leader's vote for ever. Among the voters that know, the one with the longest log is asked
 * to take over at once.
 */
function maybeResign(s: RaftState): void {
  if (s.resigning === 0) return;
  let informed = 0;
  let heir: Progress | undefined;
  for (const progress of s.progress.values()) {
    if (progress.learner || progress.commit < s.resigning) continue;
    informed++;
    if (heir === undefined || progress.match > heir.match) heir = progress;
  }
  if (heir === undefined || informed < s.quorum()) return;
  sendTimeoutNow(s, heir.id);
  s.becomeFollower(s.term, "");
}
