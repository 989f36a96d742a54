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
    | {
      readonly Kind: "not-lost";
      readonly Nodes: readonly string[];
      /** Those of `Nodes` that have announced a shutdown, if there are any. */
      readonly ShuttingDown?: readonly string[];
    }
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

/** @param ageOf gives words such as `2 minutes ago` */
export function planLines(plan: AppFailoverPlan, ageOf: (time: string) => string): string[] {
  if (plan.Kind !== "from-copies") return [`${plan.App} has no data, and needs no copy`];
  const copies = plan.Copies.flatMap(({ Names, From, To, At, HasEveryWrite }) => [
    `${plan.App} starts on ${To} from the copy of ${At.slice(0, 19).replace("T", " ")} UTC, ${
      ageOf(At)
    }: ${Names.join(", ")}`,
    HasEveryWrite
      ? `  It loses nothing, because it had stopped on ${From} before that.`
      : `  It loses what was written on ${From} after that. Those writes stay on that machine's disk.`,
  ]);
  return [...copies, ...plan.Warnings.map((warning) => `  WARNING: ${warning}`)];
}

/** Why the app must wait for its failover; undefined unless a node with its data shuts down. */
export function shutdownText(plan: AppFailoverPlan): string | undefined {
  if (plan.Kind !== "not-lost" || !plan.ShuttingDown) return undefined;
  const nodes = plan.ShuttingDown.join(", ");
  return `${plan.App} has data on ${nodes}, which is shutting down and may still make its last ` +
    "copy: try again once fleet node ls shows it as Down";
}
