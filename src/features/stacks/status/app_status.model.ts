/** The whole answer to `GET /fleet/status`. Machines are given by their names. */
import type { Action, AppState, NextStep, ProblemName, Tone } from "@/src/model/app_verdict.ts";
import type { CopyStretch } from "@/src/model/data/copy_stretch.ts";
import type { OutsideContainers } from "@/src/model/networks/outside_words.ts";
import type { MachineState } from "@/src/model/nodes/machine_state.ts";
import type { StandbyState } from "@/src/model/stacks/standby_state.ts";

export interface ClusterStatus {
  /** The time to which all ages refer. */
  readonly At: string;
  /** False if no majority of the managers answers. The rest is then the last known state. */
  readonly HasLeader: boolean;
  /** True in the seconds after an election, until the nodes have reconnected. No app has an outlook then. */
  readonly IsSettling: boolean;
  readonly Machines: readonly MachineStatus[];
  /** Sorted by name. */
  readonly Apps: readonly AppStatus[];
  /** The stacks that have no services, as after `fleet down`. */
  readonly TakenDown: readonly string[];
  /** Those of them that were taken down within the last day. */
  readonly JustTakenDown?: readonly string[];
  /** The last backup of each stack in `TakenDown`. */
  readonly TakenDownBackups?: readonly Pick<AppStatus, "Name" | "Backup">[];
  /** Names a machine with another version of fleet, and says what waits for it. */
  readonly UnfinishedUpgrade?: string;
}

export interface MachineStatus {
  readonly Name: string;
  readonly IsManager: boolean;
  readonly State: MachineState;
  /** Also set while it does not answer. */
  readonly IsDrained?: true;
}

export interface AppStatus {
  readonly Name: string;
  readonly Kind: "stack" | "service";
  readonly State: AppState;
  /** Set for a clone: its original, the moment of its data, and whether it has a way out. */
  readonly Clone?: { readonly Of: string; readonly At: string; readonly IsOpen: boolean };
  /** The service that does not run, and the cause as its node or the scheduler gives it. */
  readonly Trouble?: { readonly Service: string; readonly Reason: string };
  /** Its errors and warnings, never empty. The first one explains `State`. */
  readonly Problems?: readonly (ProblemName & { readonly Cause: string })[];
  /** The command that helps with the first problem. */
  readonly Next?: NextStep;
  /** Where its tasks run. Without such tasks, where its data is. */
  readonly Machines: readonly string[];
  /** Absent if the app has no home, as under Swarm's rules. */
  readonly Home?: AppHome;
  /** Its first domain, or else its first published port. */
  readonly Address?: string;
  /** A sentence for each service that is closed at the public address of its machine. Never empty. */
  readonly Closed?: readonly string[];
  readonly Backup: AppBackup;
  /** When a proof has last started it from its backup, or why none can. */
  readonly Proof?: { readonly tone: Tone; readonly text: string };
  readonly Standby: StandbyState;
  /** Whether some of its data exists only once, with neither a standby copy nor a backup. */
  readonly HasUnprotectedData: boolean;
  /** One entry for each machine that runs it, the worst first. At most {@link MAX_OUTLOOKS}. */
  readonly IfMachineDies: readonly Outlook[];
  /** The services whose replicas all run on one machine, although the cluster has others. */
  readonly Crowded: readonly CrowdedService[];
  /** The containers outside fleet that have lost it, or would lose it in a failover. Never empty. */
  readonly OutsideContainers?: readonly OutsideContainers[];
}

export type AppHome =
  | { readonly Kind: "at-home"; readonly Machine: string }
  | {
    readonly Kind: "away";
    /** The home, and not the machine on which the app runs now. */
    readonly Machine: string;
    readonly Cause: "drain" | "loss";
    readonly Since: string;
    /** What brings it back. `when-back` and `soon` need no person. */
    readonly Return:
      | "when-back"
      | "soon"
      | "after-failover"
      | "not-drained"
      | "stuck"
      | "home-removed";
    /** The same in the words of `fleet doctor`, with the command if it needs one. */
    readonly ReturnText: string;
    /** The dashboard's buttons for the moves that are possible now. */
    readonly Actions?: readonly Action[];
  };

/** The backups of an app's data. Caches, and data that a person has left out, do not count. */
export type AppBackup =
  | { readonly Kind: "no-data" | "left-out" | "none" }
  | {
    /** `partial`: some data has no backup. `damaged`: a check could not read the backup. */
    readonly Kind: "whole" | "partial" | "damaged";
    /** The oldest of the last good backups of its volumes and folders. */
    readonly At: string;
    /** Set if a later backup has failed. */
    readonly HasFailedSince?: true;
  };

export interface CrowdedService {
  readonly Service: string;
  readonly Replicas: number;
  readonly Machine: string;
  /** Whether `fleet service rebalance` would move a replica. */
  readonly CanSpread: boolean;
}

export const MAX_OUTLOOKS = 8;
/** `On` and `To` name at most this many machines. */
export const MAX_NAMED_MACHINES = 4;

/** What happens to an app if `Machine` loses its power now. */
export type Outlook = { readonly Machine: string } & Fate;

export type Fate =
  /** Other replicas go on. */
  | { readonly Kind: "keeps-running"; readonly On: readonly string[] }
  /** It needs no data of the machine, and starts on one of `To`. */
  | {
    readonly Kind: "moves";
    readonly To: readonly string[];
    readonly AfterMs: number;
    /** An image of which the cluster has no copy, and which no registry is known to serve. */
    readonly IfPulled?: string;
  }
  /** It starts from its standby copy by itself. */
  | {
    readonly Kind: "fails-over";
    readonly To: readonly string[];
    readonly AfterMs: number;
    readonly Loss: Loss;
    readonly IfPulled?: string;
  }
  /** It starts when a person types `Command`. An app without data has no `Loss`. */
  | {
    readonly Kind: "needs-person";
    readonly To: readonly string[];
    readonly Command: string;
    readonly Loss?: Loss;
  }
  /** The policy `anywhere` lets it start without its data. */
  | { readonly Kind: "starts-empty"; readonly To: readonly string[]; readonly AfterMs: number }
  | { readonly Kind: "stays-down"; readonly Obstacle: Obstacle };

/** A failover loses the writes after `CopyAt`, and no others. */
export interface Loss {
  /** The time of the data in the copy that a failover would use. */
  readonly CopyAt: string;
  /** The most that a power cut loses, until the next copy is due to have arrived. */
  readonly UpToMs: number;
  /** Set if that copy has failed or is overdue. The loss then grows beyond `UpToMs`. */
  readonly IsGrowing?: true;
  /** Set if the copies' costs make `UpToMs` larger than the chosen interval would. */
  readonly Stretch?: CopyStretch;
}

/** Why an app cannot run without its machine. */
export type Obstacle =
  | { readonly Kind: "only-machine" | "only-manager" | "no-majority" | "no-active-machine" }
  /** `no-copy`: nobody has asked for one. `copy-not-ready`: no ready machine has a whole one. */
  | { readonly Kind: "no-copy" | "copy-not-ready" }
  /** A safe update runs, whose checkpoint only this machine has. */
  | { readonly Kind: "updating" }
  /** The app's `Standby` has the reasons. */
  | { readonly Kind: "standby-not-ready" }
  /** `Reason` is the scheduler's sentence about the first other machine. */
  | { readonly Kind: "no-fit"; readonly Reason: string }
  | { readonly Kind: "only-image"; readonly Service: string }
  | { readonly Kind: "only-folder"; readonly Service: string; readonly Folder: string }
  /** Its restart policy or its mode gives it no task on another machine. */
  | { readonly Kind: "never-replaced"; readonly Service: string };
