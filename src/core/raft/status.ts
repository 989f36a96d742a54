import type { Regression } from "./ready.ts";
import type { ConfState, RaftId, Role } from "./types.ts";

export type ProgressState = "probe" | "replicate" | "snapshot";

/** One member's replication state, as the leader sees it. */
export interface PeerStatus {
  readonly id: RaftId;
  readonly learner: boolean;
  readonly match: number;
  readonly next: number;
  readonly state: ProgressState;
  /** The member was heard from within the last election timeout. */
  readonly recentActive: boolean;
  /** Ticks since the member's last message. */
  readonly silentTicks: number;
  readonly inflight: number;
  /** Index of the snapshot that is being sent to the member; 0 if there is none. */
  readonly pendingSnapshot: number;
  /** The member reported that it lost acknowledged entries. */
  readonly regressed: boolean;
}

export interface RaftStatus {
  readonly id: RaftId;
  readonly term: number;
  readonly vote: RaftId | "";
  readonly leader: RaftId | "";
  readonly role: Role;
  readonly commit: number;
  readonly applied: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly conf: ConfState;
  /** All members, including this one, sorted by id; empty unless this member is the leader. */
  readonly peers: readonly PeerStatus[];
  /** The target of the leadership transfer in progress; empty if there is none. */
  readonly transferee: RaftId | "";
  readonly uncommittedBytes: number;
  readonly pendingReads: number;
  readonly regressed: Regression | undefined;
  /**
   * The committed index that each other member is known to have persisted. After a restart, pass
   * this list as `RaftConfig.remembered`, so that data loss on other members can still be detected.
   */
  readonly remembered: readonly (readonly [id: RaftId, index: number])[];
}
