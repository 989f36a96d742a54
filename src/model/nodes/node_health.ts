/** The report that a node gives on its own health: its engine, disks, networks and certificate. */
import type { Suspect } from "../../base/errors.ts";
import type { TunnelState } from "../networks/tunnel.ts";

/**
 * The faults of an engine that takes requests without answering them. A half-frozen engine still
 * answers some kinds of requests.
 */
export type Freeze = "engine-frozen" | "engine-half-frozen";

export interface Disk {
  readonly path: string;
  readonly free: number;
  readonly total: number;
}

/** The part of a node's report that is about its disks. */
export interface DiskReport {
  readonly Disks: readonly Disk[];
  /** `ImageDisk` holds containerd's image store. */
  readonly Engine: { readonly Disk?: Disk; readonly ImageDisk?: Disk };
}

/** Programs that are not installed on a node. */
export interface Lacking {
  readonly Names: readonly string[];
  /** Sentences that say what does not work without these programs. */
  readonly Without: readonly string[];
  /** The command that installs these programs on the node. */
  readonly Install: string;
}

/** A node's report on itself. */
export interface Health extends DiskReport {
  readonly Version: string;
  readonly TimeMs: number;
  readonly Engine: DiskReport["Engine"] & {
    readonly Version: string;
    readonly Problem: string;
    /** A key of `UNFIT_ENGINES`; absent for other engines. */
    readonly Unfit?: string;
    /** The fault of an engine that takes requests without answering them. */
    readonly Frozen?: Freeze;
    /** Whether the kernel lacks the memory cgroup. */
    readonly NoMemoryCgroup?: boolean;
  };
  /** Why the node cannot have overlay networks; empty when it can. */
  readonly Overlay: string;
  /** Programs that the agent needs and the machine lacks. */
  readonly Programs?: { readonly Required?: Lacking; readonly Optional?: Lacking };
  /**
   * Addresses outside the cluster that the node cannot reach, because they lie in the subnet of one
   * of its overlay networks.
   */
  readonly Hidden?: readonly {
    readonly network: string;
    readonly subnet: string;
    readonly what: string;
  }[];
  /** Why the node cannot store images; empty when it can. */
  readonly Images?: string;
  /** Whether containers get no answer from the node's name server. */
  readonly NamesBlocked?: boolean;
  /** Whether a flush of the firewall has deleted rules of the engine. */
  readonly EngineRulesGone?: boolean;
  /** Whether the agent may not set setuid and setgid bits. */
  readonly SetIdForbidden?: boolean;
  /** Tasks that have not resumed while no manager answers. */
  readonly Waiting?: readonly { readonly Name: string; readonly Reason: string }[];
  /** Whether the Linux kernel has each feature that fleet uses, by the feature's name. */
  readonly Kernel: Readonly<Record<string, boolean>>;
  /** Overlay networks and published ports; absent outside a cluster. */
  readonly Networks?: {
    /** `ipvs` or `nftables`. */
    readonly Mesh: string;
    /**
     * Number of network settings that other programs changed and the agent restored, counted since
     * the agent started.
     */
    readonly Drift: number;
    readonly Problems: Readonly<Record<string, string>>;
    /** The missing programs that cause `Problems`, by the same keys. */
    readonly Missing?: Readonly<Record<string, string>>;
  };
  /** The networks of the machine and its engine. */
  readonly Subnets?: readonly string[];
  readonly Routes?: readonly string[];
  readonly Mtu: number;
  /** The node's end of container traffic; absent outside a cluster. */
  readonly DataPath?: {
    readonly Addr: string;
    /** The address that 1:1 NAT translates to `Addr`. */
    readonly Outer?: string;
    /** Whether `Addr` differs from the node's address, as with `--data-path-addr`. */
    readonly IsChosen: boolean;
    /** The machine's addresses. */
    readonly Own: readonly string[];
  };
  readonly Tunnel?: Pick<TunnelState, "Port" | "Routes" | "Addr">;
  /** Why the agent has no session with the leader; empty if it has one. */
  readonly SessionProblem?: string;
  /** Absent if no special cause is known. */
  readonly SessionSuspect?: Suspect;
  /**
   * The node's advertised address, if it is no longer assigned to the machine; otherwise empty.
   */
  readonly LostAddress?: string;
  /** When the certificate becomes valid. */
  readonly CertificateFromMs?: number;
  /** Expiry of the node's certificate, in milliseconds since 1970; 0 outside a cluster. */
  readonly CertificateUntilMs: number;
  /** Time by which the certificate should be renewed, in milliseconds since 1970. */
  readonly CertificateDueMs?: number;
  /** Whether the node runs a new version of fleet that is not yet confirmed, and may be undone. */
  readonly Trial: boolean;
  /** The version of fleet whose installation was undone; empty if none was. */
  readonly RolledBack: string;
}
