/** What a manager knows of the other managers, beside the store. */

/** The managers as raft sees them, for node lists and `info`. */
export interface ManagerState {
  readonly leaderId: string;
  readonly managers: readonly {
    readonly nodeId: string;
    readonly addr: string;
    readonly reachable: boolean;
    /** False while the manager catches up and does not count for the quorum yet. */
    readonly voter: boolean;
  }[];
  /**
   * Nodes that have just lost their connection and are not marked down yet; only the leader has
   * this information.
   */
  readonly silentNodes?: readonly string[];
}
