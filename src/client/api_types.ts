import type { ClusterSpec } from "../model/cluster/cluster.ts";
import type { Config } from "../model/files/config.ts";
import type { Node, TLSInfo } from "../model/nodes/node.ts";
import type { Secret } from "../model/files/secret.ts";
import type { ScheduledRun, Service } from "../model/services/service.ts";
import type { Task } from "../model/tasks/task.ts";
import type { ShownNetwork } from "../model/networks/network.ts";

/** Types of API responses: the objects of `src/model`, plus the fields that the API adds. */

export interface ServiceStatus {
  readonly RunningTasks?: number;
  readonly DesiredTasks?: number;
  readonly CompletedTasks?: number;
  readonly StoppedTasks?: number;
}
/** A scheduled service's most recent runs (oldest first), and the time of its next run. */
export interface ApiSchedule {
  /** The schedule's expression; empty for a job whose schedule was removed. */
  readonly Expression: string;
  readonly Zone: string;
  readonly Next?: string;
  readonly Runs: readonly ScheduledRun[];
}
export type ApiService = Omit<Service, "Schedule"> & {
  readonly ServiceStatus?: ServiceStatus;
  readonly Schedule?: ApiSchedule;
};

export interface ManagerStatus {
  readonly Leader?: boolean;
  readonly Reachability?: string;
  readonly Addr?: string;
}
export type ApiNode = Omit<Node, "Role"> & {
  readonly ManagerStatus?: ManagerStatus;
  /** Whole days until the node's certificate expires; negative once it has expired. */
  readonly CertificateDaysLeft?: number;
  /** By its agent's last report, the node's Docker Engine is stopped. */
  readonly EngineStopped?: boolean;
};

/**
 * `RestartsAt` is set while the task waits out the delay of a restart, and `HookError` if its
 * container runs, or was stopped, although a hook has failed.
 */
export type ApiTask = Task & {
  readonly RestartsAt?: string;
  readonly HookError?: string;
  /** The task has the namespaces or volumes of an earlier container of its owner, and is replaced. */
  readonly Stranded?: boolean;
  /** A person has paused the task's container. */
  readonly Paused?: boolean;
  /** The paths in the container that have the project's own files, and no copies. */
  readonly InPlace?: readonly string[];
  readonly HookOutput?: Task["Status"]["HookOutput"];
};
export type ApiSecret = Secret;
export type ApiConfig = Config;
export type ApiNetwork = ShownNetwork;

export interface ClusterInfo {
  readonly ID?: string;
  readonly Version?: { readonly Index?: number };
  readonly Spec?: ClusterSpec;
  readonly TLSInfo?: TLSInfo;
  readonly RootRotationInProgress?: boolean;
  readonly DefaultAddrPool?: readonly string[] | null;
  readonly SubnetSize?: number;
  readonly DataPathPort?: number;
}
export interface ApiSwarm extends ClusterInfo {
  readonly Version: { readonly Index: number };
  readonly Spec: ClusterSpec;
  readonly JoinTokens: { readonly Worker: string; readonly Manager: string };
}

/** The `Swarm` stanza of GET /info. */
export interface SwarmInfo {
  readonly NodeID?: string;
  readonly NodeAddr?: string;
  readonly LocalNodeState?: string;
  readonly ControlAvailable?: boolean;
  readonly Error?: string;
  readonly RemoteManagers?: readonly { readonly NodeID: string; readonly Addr: string }[] | null;
  readonly Nodes?: number;
  readonly Managers?: number;
  readonly Cluster?: ClusterInfo | null;
  readonly Warnings?: readonly string[] | null;
}
export interface ApiInfo {
  readonly Swarm?: SwarmInfo;
  readonly Name?: string;
  readonly ServerVersion?: string;
}

/** GET /fleet/info: facts that Docker's API has no field for. */
export interface FleetInfo {
  readonly NodeID?: string;
  /** Set if the client's account sees only these stacks. */
  readonly OnlyStacks?: readonly string[];
  /** One sentence on how many managers are reachable and how many more can fail. */
  readonly Tolerance?: string;
  /** Overlay networks and the routing mesh on this node. */
  readonly Networks?: {
    /** `ipvs` or `nftables`. */
    readonly Mesh?: string;
    readonly Drift?: number;
    readonly Problems?: Readonly<Record<string, string>>;
  };
  /** Expiry of this node's certificate, RFC 3339. */
  readonly CertificateExpiry?: string;
  readonly CertificateDaysLeft?: number;
  readonly Version?: string;
  readonly Commit?: string;
  readonly BuildKind?: string;
  readonly DenoVersion?: string;
}
