import { assert, must } from "../../base/assert.ts";
import { randomInt } from "../../base/random.ts";
import { checked, type FullConfig, fullConfig, type RaftConfig } from "./config.ts";
import { RaftLog } from "./log.ts";
import type { Message } from "./message.ts";
import { Progress } from "./progress.ts";
import { ReadQueue } from "./read_queue.ts";
import type { ReadState, Regression } from "./ready.ts";
import type { Rules } from "./rules.ts";
import type {
  ConfState,
  Entry,
  EntryType,
  HardState,
  RaftId,
  RaftLogStorage,
  Role,
} from "./types.ts";

/**
 * The state of one member and its transitions between roles. `election.ts`, `replication.ts`,
 * `following.ts`, `membership.ts` and `reads.ts` hold the behaviour; `node.ts` is the public
 * interface.
 *
 * Invariants: `term` never falls. Within a term, `vote` is set at most once, and `leader` is either
 * empty or always the same member. On the leader, `progress` has exactly one entry for each member
 * of `conf`.
 */
export class RaftState {
  readonly id: RaftId;
  config: FullConfig;
  readonly rules: Rules;
  readonly log: RaftLog;
  term: number;
  vote: RaftId | "";
  leader: RaftId | "" = "";
  role: Role = "follower";
  conf: ConfState;

  /** The votes in the current election, including this member's own; `true` if granted. */
  readonly votes = new Map<RaftId, boolean>();
  /**
   * On a follower or candidate: the ticks since it last heard from the leader, cast a vote or
   * started an election. On a leader: the ticks since it last checked its quorum or started a
   * leadership transfer.
   */
  electionElapsed = 0;
  heartbeatElapsed = 0;
  /**
   * The value of `electionElapsed` at which this member campaigns. Randomised again on each change
   * of role.
   */
  electionTimeout = 0;

  /** Sorted by id; empty unless this member is the leader. */
  progress = new Map<RaftId, Progress>();
  transferee: RaftId | "" = "";
  /** No membership change may be proposed before this index is applied. */
  pendingConfIndex = 0;
  uncommittedBytes = 0;
  /**
   * The index of the log entry that removed this leader from the group. It is 0 unless the leader
   * was removed and has not stepped down yet.
   */
  resigning = 0;
  /**
   * True if the leader may have append messages to send. The flag is checked once per `Ready`
   * batch, so that several proposals can be sent in one message.
   */
  flushNeeded = false;
  /** Whether all members were responsive and up to date when the last heartbeat was sent. */
  quiet = false;
  /** On the leader: the heartbeats in a row at which the group was idle. See `pause.ts`. */
  idleHeartbeats = 0;
  /** The ticks that this member will ignore, because a heartbeat has announced a pause. */
  pausedTicks = 0;
  readonly reads = new ReadQueue();
  /** The index of the no-op entry that this member appended when it became leader. */
  termStart = 0;

  /** The committed index that each other member is known to have persisted. */
  readonly remembered: Map<RaftId, number>;
  regressed: Regression | undefined;

  early: Message[] = [];
  late: Message[] = [];
  readStates: ReadState[] = [];

  constructor(config: RaftConfig, storage: RaftLogStorage) {
    this.config = fullConfig(config);
    this.id = this.config.id;
    this.rules = this.config.rules;
    const { hardState, conf } = storage.initialState();
    this.log = new RaftLog(storage, hardState.commit, this.config.applied);
    this.term = hardState.term;
    this.vote = hardState.vote;
    this.conf = conf;
    this.remembered = new Map(this.config.remembered);
    assert(this.log.lastTerm() <= this.term || this.log.lastIndex() === 0, "log ahead of the term");
    this.#drawElectionTimeout();
  }

  setTiming(heartbeatTicks: number, electionTicks: number): void {
    this.config = checked({ ...this.config, heartbeatTicks, electionTicks });
  }

  hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed };
  }

  isVoter(id: RaftId): boolean {
    return this.conf.voters.includes(id);
  }

  quorum(): number {
    return this.rules.quorum(this.conf.voters.length);
  }

  /**
   * Whether this member heard from its leader recently and therefore ignores candidates
   * (dissertation §4.2.3).
   */
  inLease(): boolean {
    return this.leader !== "" && this.electionElapsed < this.config.electionTicks;
  }

  send(message: Message): void {
    switch (message.type) {
      case "append":
      case "heartbeat":
      case "snapshot":
      case "timeout-now":
      case "read-index-reply":
        // These messages need not wait for the disk: only a leader sends them, and its term and
        // vote were on disk before it became leader.
        this.early.push(message);
        return;
      default:
        this.late.push(message);
    }
  }

  becomeFollower(term: number, leader: RaftId | ""): void {
    this.#reset(term);
    this.role = "follower";
    this.leader = leader;
  }

  becomePreCandidate(): void {
    assert(this.role !== "leader", "a leader does not campaign");
    // A pre-candidate keeps its term and vote, so that a member that cannot win the election does
    // not disturb the leader.
    this.votes.clear();
    this.electionElapsed = 0;
    this.pausedTicks = 0;
    this.#drawElectionTimeout();
    this.role = "pre-candidate";
    this.leader = "";
  }

  becomeCandidate(): void {
    assert(this.role !== "leader", "a leader does not campaign");
    this.#reset(this.term + 1);
    this.role = "candidate";
    this.vote = this.id;
  }

  becomeLeader(): void {
    assert(this.role === "candidate", "only candidates become leaders");
    const answered = new Set(this.votes.keys());
    this.#reset(this.term);
    this.role = "leader";
    this.leader = this.id;
    this.rebuildProgress();
    for (const progress of this.progress.values()) {
      progress.recentActive = true;
      // A member that did not answer the vote request may be down, so it counts as silent.
      if (!answered.has(progress.id)) progress.silentTicks = this.config.electionTicks;
    }
    // The log may contain a membership change from an earlier leader. Allow no new membership
    // change until all existing entries are applied.
    this.pendingConfIndex = this.log.lastIndex();
    this.termStart = this.appendOwn("normal", new Uint8Array()).index;
  }

  /** Appends a new entry to the leader's own log. */
  appendOwn(type: EntryType, data: Uint8Array): Entry {
    const entry: Entry = { index: this.log.lastIndex() + 1, term: this.term, type, data };
    this.log.append(entry);
    this.flushNeeded = true;
    return entry;
  }

  /** Rebuilds `progress` from `conf`, keeping the `Progress` of each remaining member. */
  rebuildProgress(): void {
    const before = this.progress;
    this.progress = new Map();
    const window = {
      messages: this.config.maxInflightMessages,
      bytes: this.config.maxInflightBytes,
    };
    for (const id of [...this.conf.voters, ...this.conf.learners].sort()) {
      const learner = !this.isVoter(id);
      let progress = before.get(id);
      if (!progress) {
        progress = new Progress(id, learner, this.log.lastIndex() + 1, window);
        // Treat a new member as active until the next quorum check, to give it time to respond.
        progress.recentActive = true;
      }
      progress.learner = learner;
      if (id === this.id) progress.acknowledge(this.log.stable);
      this.progress.set(id, progress);
    }
  }

  /**
   * Whether this member is the leader and has committed an entry of its own term. Only then does it
   * know the commit index.
   */
  committedInTerm(): boolean {
    return this.role === "leader" && this.log.committed >= this.termStart;
  }

  /** Records the highest committed index that member `id` is known to have persisted. */
  remember(id: RaftId, index: number): void {
    if (id === this.id || index <= (this.remembered.get(id) ?? 0)) return;
    this.remembered.set(id, index);
  }

  /**
   * Returns the committed index that member `id` is known to have persisted, or 0 if none is known.
   * Messages to that member carry this index in their `expect` field.
   */
  expectOf(id: RaftId): number {
    return this.remembered.get(id) ?? 0;
  }

  #reset(term: number): void {
    assert(term >= this.term, "the term never falls");
    if (term !== this.term) {
      this.term = term;
      this.vote = "";
    }
    this.leader = "";
    this.electionElapsed = 0;
    this.heartbeatElapsed = 0;
    this.#drawElectionTimeout();
    this.votes.clear();
    this.transferee = "";
    this.pendingConfIndex = 0;
    this.uncommittedBytes = 0;
    this.resigning = 0;
    this.flushNeeded = false;
    this.quiet = false;
    this.idleHeartbeats = 0;
    this.pausedTicks = 0;
    this.termStart = 0;
    this.reads.clear();
    this.progress = new Map();
  }

  #drawElectionTimeout(): void {
    const { electionTicks, random } = this.config;
    this.electionTimeout = electionTicks + randomInt(random, electionTicks);
  }

  progressOf(id: RaftId): Progress {
    return must(this.progress.get(id), `progress of ${id}`);
  }
}
