/** What `fleet stack failover` would do, as a manager answers it even without a leader. */

/** Volumes and folders that a copy of one moment replaces. */
export interface PlannedCopy {
  readonly Names: readonly string[];
  /** The names of the lost node, and of the node with the copy. */
  readonly From: string;
  readonly To: string;
  /** The time of the copy. */
  readonly At: string;
  /** Whether the data had stopped before the copy. Otherwise the writes after `At` are lost. */
  readonly HasEveryWrite: boolean;
}

export type AppFailoverPlan =
  & { readonly App: string }
  & (
    /** `IsAffected` says that some of its tasks are on a lost node, or have none yet. */
    | { readonly Kind: "no-data"; readonly IsAffected: boolean }
    | { readonly Kind: "not-lost"; readonly Nodes: readonly string[] }
    | { readonly Kind: "refused"; readonly Reason: string }
    | {
      readonly Kind: "from-copies";
      readonly Copies: readonly PlannedCopy[];
      readonly Warnings: readonly string[];
      /** Set if the app has a home, to which `fleet stack home` brings it back. */
      readonly HasHome?: true;
    }
  );

/**
 * `one-of-two`: the other of two managers is silent. It cannot have a majority either, so this
 * manager may continue alone. `missing`: there is no leader for another reason.
 */
export type LeaderState =
  | { readonly Kind: "present" | "missing" }
  | { readonly Kind: "one-of-two"; readonly Own: string; readonly Lost: string };

export interface FailoverPlans {
  readonly Leader: LeaderState;
  /** Sorted by name. */
  readonly Apps: readonly AppFailoverPlan[];
}
