/**
 * How far an app's standby is: whether the app could start on another node if its own were lost.
 */
import type { CopyStretch } from "../data/copy_stretch.ts";
import type { Wait } from "../tasks/wait.ts";

export type StandbyState =
  | { readonly State: "off" }
  | PreparingStandby
  | ReadyStandby
  | { readonly State: "prevented"; readonly Reasons: readonly StandbyObstacle[] };

/** The leader is at work, and nothing has failed. */
export interface PreparingStandby {
  readonly State: "preparing";
  readonly Node: string;
  /** The `lease` makes the app's node stop the app when it is cut off. */
  readonly Missing: readonly ("copy" | "images" | "lease")[];
  /** The time of the data in the node's copy, if it has one already. */
  readonly CopiedAt?: string;
}

export interface ReadyStandby {
  readonly State: "ready";
  readonly Node: string;
  /** The time of the data in the node's copy. Absent for an app without data. */
  readonly CopiedAt?: string;
  /** The chosen time between two copies. */
  readonly EveryMs: number;
  /** Set if the copies' costs do not allow that time. */
  readonly Stretch?: CopyStretch;
  /** Why there is no newer copy. The app can still start from the copy of `CopiedAt`. */
  readonly CopyProblem?: string;
  readonly Failover: StandbyFailover;
  /** Set if services without data may start on a further node, as under Swarm's rules. */
  readonly MaySpread?: true;
  /** Set while the app's node, `Node`, is down. No new copy is made then. */
  readonly Loss?: {
    readonly Node: string;
    /** The longest time until the app runs again. Absent if a person must start the failover. */
    readonly StartsInMs?: number;
  };
}

/** What starts the app on its standby's node. */
export type StandbyFailover =
  /** `AfterMs` is the time from a power cut until the app runs again, as in `fleet status`. */
  | { readonly Kind: "automatic"; readonly AfterMs: number }
  | { readonly Kind: "by-command"; readonly Why: WhyByCommand }
  /** The managers `Down` are missing already, so the loss of the app's node leaves no leader. */
  | { readonly Kind: "no-majority"; readonly Down: readonly string[] }
  /** The app runs on the only manager, `Node`. Without it, nothing can start the app. */
  | { readonly Kind: "only-manager"; readonly Node: string };

/**
 * - `chosen`: the waiting time is 0.
 * - `few-nodes`: fewer than three nodes answer.
 * - `no-quorum`: the app's node is one of two managers.
 * - `in-doubt`: the app's node is lost, and the app may still run there or have stopped on purpose.
 * - `older-files`: a mount of the project has outgrown what the cluster stores.
 */
export type WhyByCommand = "chosen" | "few-nodes" | "no-quorum" | "in-doubt" | "older-files";

export type StandbyObstacle =
  | { readonly Kind: "no-second-machine" }
  /** The node is down, shutting down, paused or drained. */
  | { readonly Kind: "node-unavailable"; readonly Node: string }
  | { readonly Kind: "old-node"; readonly Node: string }
  /** The node can neither send nor receive data, as when rsync is missing. */
  | { readonly Kind: "cannot-copy"; readonly Node: string; readonly Problem: string }
  | { readonly Kind: "device"; readonly Service: string; readonly Path: string }
  /** The scheduler would refuse a service on the node, as for a constraint or a port. */
  | {
    readonly Kind: "placement";
    readonly Node: string;
    readonly Cause: Wait["Kind"];
    readonly Problem: string;
    readonly Command?: string;
  }
  /** Another replica keeps its data on the node, under the same name. */
  | { readonly Kind: "name-taken"; readonly Node: string }
  /** A container of no service writes to one of the app's volumes or folders on the node. */
  | { readonly Kind: "stranger"; readonly Node: string; readonly Container: string }
  /** The service mounts a path that is not its data, and that the node lacks. */
  | {
    readonly Kind: "files";
    readonly Node: string;
    readonly Service: string;
    readonly Path: string;
  }
  /** The app's data is on several nodes, so no copy has all of it from one moment. */
  | { readonly Kind: "data-apart"; readonly Nodes: readonly string[] }
  /** An app without a standby uses some of the data too, and would fail over in part. */
  | { readonly Kind: "shared-data"; readonly Name: string; readonly App: string }
  | { readonly Kind: "data-missing"; readonly Node: string; readonly Name: string }
  /** The app's node, `Node`, was lost before its first copy. */
  | { readonly Kind: "never-copied"; readonly Node: string }
  /** The app's node, `Node`, was lost during a safe update, with data that no copy has. */
  | { readonly Kind: "updating"; readonly Node: string }
  /** A program outside fleet listens at one of the app's ports on the standby's node. */
  | { readonly Kind: "taken-port"; readonly Problem: string }
  | { readonly Kind: "no-room"; readonly Problem: string }
  | { readonly Kind: "copy-failed"; readonly Problem: string }
  | { readonly Kind: "image"; readonly Node: string; readonly Problem: string }
  | { readonly Kind: "no-lease"; readonly Node: string; readonly Problem: string };
