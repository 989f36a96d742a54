import type { Random } from "../../base/random.ts";
import { assert } from "../../base/assert.ts";
import { PAPER_RULES, type Rules } from "./rules.ts";
import type { RaftId } from "./types.ts";

/**
 * A follower campaigns when it has heard nothing from the leader for a random time: at least this
 * many ticks, and less than twice as many.
 */
export const DEFAULT_ELECTION_TICKS = 10;
const DEFAULT_HEARTBEAT_TICKS = 1;
export const DEFAULT_IDLE_HEARTBEATS = 10;
/** Limit for the size of the entries in one append; a larger entry is sent alone. */
const DEFAULT_MAX_MESSAGE_BYTES = 256 * 1024;
/**
 * The maximum number of unacknowledged appends to one follower. With so few, the entries for a
 * follower with a slow disk gather at the leader, and share one append and one sync.
 */
const DEFAULT_MAX_INFLIGHT_MESSAGES = 2;
const DEFAULT_MAX_INFLIGHT_BYTES = 16 * 1024 * 1024;
/** Limit for the size of the uncommitted proposals; beyond it, the leader refuses new proposals. */
const DEFAULT_MAX_UNCOMMITTED_BYTES = 64 * 1024 * 1024;
/** Limit for the size of the entries in one `Ready.committed`. */
const DEFAULT_MAX_COMMITTED_BYTES = 16 * 1024 * 1024;

export interface RaftConfig {
  readonly id: RaftId;
  readonly random: Random;
  readonly electionTicks?: number;
  readonly heartbeatTicks?: number;
  /** Pauses begin after this many heartbeats in a row without an entry, a read or a late reply. */
  readonly idleHeartbeats?: number;
  /**
   * The index of the last entry that the state machine has already applied, usually the index of
   * its snapshot. Default 0.
   */
  readonly applied?: number;
  readonly maxMessageBytes?: number;
  readonly maxInflightMessages?: number;
  readonly maxInflightBytes?: number;
  readonly maxUncommittedBytes?: number;
  readonly maxCommittedBytes?: number;
  /**
   * The index of the entry that added this member; default 0. Required if the node was previously a
   * member under the same id. It has three effects:
   * - The node does not vote until its log reaches this index, because the node may have voted in
   *   the same term before it was removed.
   * - The node does not lead until it has applied this index, because earlier entries may name the
   *   node as the only voter.
   * - When the node checks whether it has lost entries, it ignores indexes below `joinedIndex`.
   *   Other members may still remember such an index from the node's earlier membership.
   */
  readonly joinedIndex?: number;
  /**
   * The value of `RaftStatus.remembered` from before a restart, if the caller saved it. It lists
   * the committed index that each other member is known to have persisted.
   */
  readonly remembered?: readonly (readonly [id: RaftId, index: number])[];
  /** Tests replace these rules to prove that the simulator detects a broken rule. */
  readonly rules?: Rules;
}

export type FullConfig = Required<RaftConfig>;

export function fullConfig(config: RaftConfig): FullConfig {
  return checked({
    electionTicks: DEFAULT_ELECTION_TICKS,
    heartbeatTicks: DEFAULT_HEARTBEAT_TICKS,
    idleHeartbeats: DEFAULT_IDLE_HEARTBEATS,
    applied: 0,
    maxMessageBytes: DEFAULT_MAX_MESSAGE_BYTES,
    maxInflightMessages: DEFAULT_MAX_INFLIGHT_MESSAGES,
    maxInflightBytes: DEFAULT_MAX_INFLIGHT_BYTES,
    maxUncommittedBytes: DEFAULT_MAX_UNCOMMITTED_BYTES,
    maxCommittedBytes: DEFAULT_MAX_COMMITTED_BYTES,
    joinedIndex: 0,
    remembered: [],
    rules: PAPER_RULES,
    ...config,
  });
}

/** Asserts the limits that the rest of the code relies on. */
export function checked(full: FullConfig): FullConfig {
  assert(full.id !== "", "a raft member needs an id");
  assert(full.heartbeatTicks >= 1, "heartbeats need at least one tick");
  assert(full.electionTicks > full.heartbeatTicks, "elections must wait longer than heartbeats");
  assert(full.maxInflightMessages >= 1, "at least one append must be allowed under way");
  return full;
}
