/** The rows of `GET /fleet/volumes`, which `fleet volume ls` and the dashboard show. */
import type { CopyPlan, MoveResult, Volume, VolumeMove } from "@/src/model/data/volume.ts";
import type { BackupCheck, VolumeJob } from "@/src/model/data/volume_backup.ts";

/** The move that takes an app with a standby off a drained node. */
export type DrainMove =
  | {
    readonly Stack: string;
    readonly State: "moves";
    readonly To: string;
    readonly Warnings?: readonly string[];
  }
  /** Another job of the app must end first. */
  | { readonly Stack: string; readonly State: "waits" }
  /** `retries`: the move has failed, and will be tried again. `stays`: a person must act. */
  | { readonly Stack: string; readonly State: "retries" | "stays"; readonly Problem: string };

/** A volume's data on one node, as lists show it. */
export interface ListedVolume {
  readonly Name: string;
  /** For a folder: the volumes with `o=bind` that stand for it. */
  readonly Aliases?: readonly string[];
  readonly Node: string;
  readonly NodeID: string;
  /** Whether the node is reachable. */
  readonly Available: boolean;
  /** Slots of existing services that need this data, also while they are stopped or wait. */
  readonly Slots?: readonly string[];
  /** For a folder: the slots whose data it is, also those of removed services. */
  readonly UsedBy?: readonly string[];
  /** The stack that is taken down, and starts on this data again. */
  readonly TakenDownStack?: string;
  /** The `Slots` that never start without this data. */
  readonly Staying?: readonly string[];
  /** The `Slots` of stopped services. */
  readonly Stopped?: readonly string[];
  /** The `Slots` that are unused since their service was scaled down. */
  readonly Spare?: readonly string[];
  /** The standby copy that automatically replaces this data if its node is removed. */
  readonly TakeOver?: { readonly Node: string; readonly At: string };
  /** The stack that `fleet stack failover` would start from that copy, if a person must do so. */
  readonly FailoverOf?: string;
  /** Set if the node has reported that the data is gone. */
  readonly Missing?: boolean;
  /** Set together with `Missing` if other data has taken its place. */
  readonly Replaced?: boolean;
  /** Set if the node was removed from the cluster. */
  readonly Removed?: boolean;
  /** Set if the data was left behind, to its id among the kept trees. */
  readonly KeptID?: string;
  /** Slots of the tasks that use the data now. */
  readonly Tasks: readonly string[];
  /**
   * True if the data belongs to a service that runs on every node. Such data cannot be moved to
   * another node.
   */
  readonly Fixed?: boolean;
  /** When a task last started on this data. */
  readonly UsedAt?: string;
  /** Size on disk; absent if the node did not report it. */
  readonly Bytes?: number;
  readonly CreatedAt?: string;
  /** The standby copies on other nodes, each with the time at which it was made. */
  readonly Copies: readonly {
    readonly Node: string;
    readonly At: string;
    readonly Bytes: number;
  }[];
  readonly CopyPlan?: CopyPlan;
  readonly CopyProblem?: string;
  /** The creation time of the newest restorable backup. */
  readonly BackupAt?: string;
  /** What the checks of the repository say of that backup. */
  readonly BackupCheck?: BackupCheck;
  /** The number of damaged backups of its stack or of itself, also older ones. */
  readonly DamagedBackups?: number;
  /** Why the volume's backup has failed or is overdue. */
  readonly BackupProblem?: string;
  /** Set if the backups of its stack leave the volume out. */
  readonly LeftOut?: boolean;
  readonly Move?: VolumeMove & { readonly ToName: string };
  readonly LastMove?: MoveResult;
  /** Set if a drain moves the data by itself. Only in a list for the drain of its node. */
  readonly DrainMove?: DrainMove;
  /** A warning to show to users about this data. */
  readonly Note?: string;
}

/** How a volume is backed up, by itself and with its app. */
export interface BackupSummary {
  /** Names each schedule that saves the volume, or says why none does. */
  readonly Schedule: string;
  /** The keep rules of each kind of its backups. */
  readonly Kept: string;
  readonly LastBackup?: ResultSummary | undefined;
  readonly LastRestore?: ResultSummary | undefined;
}

export interface ResultSummary {
  readonly At: string;
  readonly Problem?: string | undefined;
  readonly Note?: string | undefined;
  /** Absent if the size is not known. It includes the data that `Together` names. */
  readonly Bytes?: number | undefined;
  /** Such as `with all data of shop`. */
  readonly Together?: string | undefined;
}

/** A volume's record as the API shows it. */
export type ShownVolume = Omit<Volume, "Job" | "Reserved"> & { readonly Job?: VolumeJob };
