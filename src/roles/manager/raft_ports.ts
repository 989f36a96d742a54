/** What the raft loop (`raft_runner.ts`) needs of its owner, and what it tells it. */
import type { Meter } from "../../base/meter.ts";
import type { Message } from "../../core/raft/message.ts";
import type { RaftNode } from "../../core/raft/node.ts";
import type {
  ConfState,
  Entry,
  HardState,
  RaftId,
  RaftLogStorage,
  Snapshot,
} from "../../core/raft/types.ts";
import type { RaftTransport } from "../../model/cluster/raft_link.ts";
import type { Runtime } from "../runtime.ts";

/**
 * The durable log. Each `append` needs at most one fsync, and throws if it cannot store the whole
 * batch.
 */
export interface RaftLog extends RaftLogStorage {
  append(batch: {
    readonly entries: readonly Entry[];
    readonly hardState: HardState | undefined;
    readonly snapshot: Snapshot | undefined;
    /** False when only the commit index changed, which need not reach the disk at once. */
    readonly mustSync?: boolean;
  }): void;
  /**
   * Stores a snapshot of the applied state and drops the entries before `keepFrom`. Works in steps,
   * so that other work can run in between. Does nothing if the log already has a newer snapshot.
   * Only one call may run at a time.
   */
  saveSnapshot(snapshot: Snapshot, keepFrom: number): Promise<void>;
}

/** The state machine to which the log's entries are applied. */
export interface StateMachine {
  /** Applies one committed entry's data; empty data only advances the index. */
  apply(index: number, data: Uint8Array): void;
  restore(snapshot: Snapshot): void;
  /**
   * Encodes the state as it is at the time of the call. The returned `index` is the last log index
   * applied to that state.
   */
  snapshot(): Promise<{ index: number; data: Uint8Array }>;
}

export interface RaftEvents {
  /**
   * Called when another node becomes the leader, or when this node starts or stops leading.
   * `leader` is "" when none is known.
   */
  onLeadership(leader: RaftId | "", leading: boolean): void;
  onMembers(conf: ConfState): void;
  /**
   * Called when this member runs on an outdated copy of its data: the member once confirmed
   * `index`, but its log ends before that index.
   */
  onRegression(index: number): void;
  /** The log can no longer be written or trusted. The owner must stop this manager. */
  onFailure(error: unknown): void;
}

export interface RaftRunnerOptions extends Runtime {
  readonly id: RaftId;
  /**
   * Random id of this process run. Read requests include it, so that a late response meant for the
   * previous run is not mistaken for a response to this run.
   */
  readonly run: string;
  readonly node: RaftNode;
  readonly log: RaftLog;
  readonly transport: Pick<RaftTransport<Message>, "send">;
  readonly machine: StateMachine;
  readonly events: RaftEvents;
  readonly meter?: Meter | undefined;
  /**
   * Runs `fn` once the event loop has read its sockets, so that reads which arrive together share
   * one round of heartbeats.
   */
  readonly defer: (fn: () => void) => void;
  /**
   * Returns true if another entry is about to be proposed. The leader then delays announcing a new
   * commit index, because the append for that entry will carry the index anyway.
   */
  readonly expectsEntry?: () => boolean;
  readonly tickMs: number;
  readonly snapshotInterval: () => number;
  readonly entriesForSlowFollowers: () => number;
}
