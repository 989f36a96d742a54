/**
 * The cluster's record of a volume or bind-mounted folder: which nodes have its data, which slots
 * use it, and its moves and standby copies.
 */
import * as v from "valibot";
import { fnv32 } from "../../base/fnv.ts";
import { bool, type Infer, int, list, obj, oneOf, opt, str } from "../json.ts";
import { metaFields } from "../meta.ts";
import { CopyLoss } from "./data_loss.ts";
import { PlannedStop } from "./planned_stop.ts";
import { backupFields, JobResult } from "./volume_backup.ts";
import { Blank } from "./blank_data.ts";

/**
 * Records that a service slot, such as `shop_db.1`, has used a volume's data. `At` is when the slot
 * got this data. The newest entry of a slot, across all nodes, says where the slot's data is.
 */
export const VolumeUser = obj({
  Slot: str,
  At: str,
  /** The stack that the task's service belongs to. Absent if the service is not in a stack. */
  Stack: opt(str),
  /** Set under Compose's rules: the slot needs this data also after its service was removed. */
  Lasting: opt(bool),
  /**
   * Set if the slot's service no longer had this data when it was removed, or has left its stack's
   * file. It only counts while the service does not exist.
   */
  Dropped: opt(bool),
  /** Set if the stack's file declares the volume as its own, and not as `external`. */
  Owns: opt(bool),
  /** Set if the file gives the volume no name, so that fleet or the engine has chosen one. */
  Unnamed: opt(bool),
  /** How many replicas the service had when the slot began to use this data. */
  Replicas: opt(int),
  /** Set if the service then had more replicas than nodes, so that some had to share data. */
  Crowded: opt(bool),
});
export type VolumeUser = Infer<typeof VolumeUser>;

/** The number of mounts that are recorded for one volume or folder. */
export const MAX_DATA_MOUNTS = 16;
const PathText = v.pipe(str, v.maxLength(4_096));

/**
 * What a node has seen of a volume or folder. Before a task starts, the node compares the data with
 * this and with its birth, to notice a disk that is no longer mounted.
 */
export const DataTraits = obj({
  /** Where the data is on its node, without symbolic links. */
  Path: PathText,
  /** The mount points of the disks around and inside the data, without `/`. */
  Mounts: v.pipe(list(PathText), v.maxLength(MAX_DATA_MOUNTS)),
  /** Set for a folder on a RAM disk. */
  IsOnRam: opt(bool),
  /** Whether a database keeps its files there. Absent if the node has not searched for them. */
  IsDatabase: opt(bool),
});
export type DataTraits = Infer<typeof DataTraits>;

/**
 * The data of a volume on one node. As in Swarm, volumes with the same name can hold different data
 * on different nodes.
 */
export const VolumePlace = obj({
  NodeID: str,
  /** When a task that uses this data was last started. Absent if no task has used the data yet. */
  UsedAt: opt(str),
  /** The slots that used the data, newest last. */
  Users: opt(list(VolumeUser)),
  /** Set once the node has reported that the volume is not empty. */
  Filled: opt(bool),
  /**
   * The `birth` of the {@link NodeData}. It also identifies the data after its node has rejoined.
   */
  Birth: opt(str),
  /** The `path` of the {@link NodeData}. */
  Path: opt(str),
  /** The `traits` of the {@link NodeData}. */
  Traits: opt(DataTraits),
  /** The project of Docker Compose that has made the volume. */
  Project: opt(str),
  /** Set if the data is not on the node itself, so that it ties no task to this node. */
  Shared: opt(bool),
  /** Set beside `Shared` for a socket, a pipe or a device, which holds no data. */
  IsSpecial: opt(bool),
  /** When the node first reported that the data is missing. Its tasks wait for a person. */
  GoneAt: opt(str),
  /** Set with `GoneAt` if the node has other data under this name, and that is not empty. */
  Other: opt(bool),
  /** Set with `GoneAt` if the node has named the mount point whose disk is gone. */
  Unmounted: opt(str),
  /** Set with `GoneAt` if the data's disk is mounted, but fails. */
  DiskFailed: opt(bool),
  /**
   * When tasks began to use different data under this name, as after the volume was deleted and
   * made anew. Copies and backups of the earlier data are kept.
   */
  AnewAt: opt(str),
  /** Set if a person has let tasks start without this data. No task goes to it any more. */
  Dismissed: opt(bool),
  /**
   * When this data was left behind, because all its slots had got other data. It is stored because
   * later moves and restores overwrite the slots' own times.
   */
  LeftAt: opt(str),
  /** Set if this data had been left behind, and tasks now use it again although it is outdated. */
  Revived: opt(bool),
  /** The node's name. Only set after the node was removed from the cluster. */
  NodeName: opt(str),
  /** Set from the decision for a failover until the node has put its copy in place. */
  Adopting: opt(bool),
  /**
   * The id of another node, set if a task started here although the data it should have used was on
   * that node. That data is either newer, or is what the task's slot used before.
   */
  NewerOn: opt(str),
  /**
   * Set if this data is a copy that replaced the data of a lost node. `At` is when the copy was
   * made, and the lost node wrote nothing after `LostAt`. While that is not certain, `MayRunOn` has
   * the lost node's id, and `LostAt` is the time of the failover. `HasEveryWrite` marks a copy
   * that was made after the tasks had stopped. `DownAt` is when the lost node
   * was marked as down, so a node that has died wrote nothing after it. `To` is the name of the
   * node that took over. A later move takes this record along, so the place's node can be another.
   * `IsSeen` is set once a person has dismissed the failover's notice.
   */
  FromCopy: opt(
    obj({
      At: str,
      To: opt(str),
      LostAt: opt(str),
      DownAt: opt(str),
      MayRunOn: opt(str),
      HasEveryWrite: opt(bool),
      IsSeen: opt(bool),
    }),
  ),
  /**
   * Set if a failover has gone on with every write of this data, from its last copy on the node
   * `To`. All data of that failover has the same `At`. A later use of this data voids the mark.
   */
  HandedOver: opt(obj({ To: str, At: str })),
  /**
   * Set if a standby copy has found a loss in this data, and a failover or a move has used up that
   * copy since. The node `NodeID` keeps the last good copy.
   */
  Lost: opt(obj({ ...CopyLoss.entries, NodeID: str })),
  /** Set while this data has a standby copy and is out of service on purpose. */
  Stop: opt(PlannedStop),
  /**
   * The last backup of this node's data. Only stored while the volume is in use on several nodes,
   * each with its own data.
   */
  Backup: opt(JobResult),
  /**
   * Set if the newest backup of these slots is an earlier state of this very data, and not of other
   * data that the slots once used.
   */
  Saved: opt(bool),
  /** When this data came back from a backup. */
  RestoredAt: opt(str),
  /** When that backup was made. The cluster may have no other record of it. */
  RestoredFrom: opt(str),
  /**
   * The generation that this data had at its first backup. It tells which backups belong to the
   * same history.
   */
  Origin: opt(str),
});
export type VolumePlace = Infer<typeof VolumePlace>;

/** What one standby copy has taken. */
export const CopyCost = obj({
  /** From the time at which it should start until it had arrived, with any wait for its turn. */
  TookMs: int,
  /** How old its data was when it arrived. */
  AgeMs: int,
  /** How long the containers were frozen. */
  FrozenMs: int,
  /** How long it kept a disk or a core busy, on the busier machine. */
  WorkMs: int,
  /** How much it sent. Absent if only another copy can tell when the data changes again. */
  SentBytes: opt(int),
  /** Set if the data had not changed, and the leader watches its fingerprint. */
  IsIdle: opt(bool),
});
export type CopyCost = Infer<typeof CopyCost>;

/**
 * A standby copy of a volume's data on the node `NodeID`. `From` is the source node, and is empty
 * if the original data is lost. No task uses a copy until it replaces lost data. `At` is when the
 * copy was made. Copies of several volumes with the same `At` were made together, and so fit each
 * other.
 */
export const VolumeCopy = obj({
  NodeID: str,
  From: str,
  At: str,
  Bytes: int,
  /**
   * A container of no service that used the data's path on that node at the time `At`. A failover
   * waits until it has stopped.
   */
  Stranger: opt(str),
  /** Set while the copy is of data that was emptied. */
  Lost: opt(CopyLoss),
  /**
   * The costs of this copy and of the one before, from which the time of the next one follows.
   */
  Costs: opt(list(CopyCost)),
});
export type VolumeCopy = Infer<typeof VolumeCopy>;

/**
 * Data that was set aside: it is no longer in use, but its node keeps it under the name
 * `NAME@Time`. It has the writes up to the time `At`.
 */
export const AsideData = obj({
  NodeID: str,
  Time: str,
  At: str,
  /** Where it comes from: a move, a standby copy, or other data that took its place. */
  Kind: oneOf(["moved", "copy", "replaced"]),
});
export type AsideData = Infer<typeof AsideData>;

/**
 * Why data moves, unless a person has asked for just that: its node is drained, or its app returns
 * to its home.
 */
export const MoveCause = oneOf(["drain", "return"]);
export type MoveCause = Infer<typeof MoveCause>;

/**
 * A running move of a volume's data to another node, as clients see it. No task may use the data
 * during the `switch` phase.
 */
export const VolumeMove = obj({
  ID: str,
  From: str,
  To: str,
  /**
   * Set if this volume is only being moved because its tasks also use another volume, which the
   * user asked to move. The value is the name of that other volume.
   */
  With: opt(str),
  Phase: oneOf(["copy", "switch"]),
  StartedAt: str,
  /** When the phase `switch` began, which stops the tasks. */
  StoppedAt: opt(str),
  /** Bytes sent so far, out of `Total`. */
  Bytes: opt(int),
  Total: opt(int),
  /**
   * Set if the move is part of moving this whole stack. All such moves stop their tasks at the same
   * time. If one fails before that, all fail.
   */
  Stack: opt(str),
  Cause: opt(MoveCause),
});
export type VolumeMove = Infer<typeof VolumeMove>;

/** How a move has ended. */
export const MoveResult = obj({
  ID: str,
  From: str,
  To: str,
  At: str,
  Cause: opt(MoveCause),
  /** Why the move failed. */
  Problem: opt(str),
  /** From the stop of the tasks until `At`. They start only then, so their visitors wait longer. */
  PauseMs: opt(int),
  /**
   * `Bytes` is the total number of bytes sent. `LastBytes` is the part of that total that was sent
   * after the tasks had stopped.
   */
  Bytes: opt(int),
  LastBytes: opt(int),
});
export type MoveResult = Infer<typeof MoveResult>;

/** How a volume is copied to other nodes. */
export const CopyPlan = obj({
  /** How many nodes hold the data. For example, 2 means the original plus one copy. */
  Count: int,
  EveryMs: int,
  /** Set if cheap copies come sooner than `EveryMs`. Only an app's standby asks for that. */
  IsEager: opt(bool),
  /**
   * How long the node with the data must be down before a failover; 0 means only if a user asks
   * for it. If the node was removed, the data fails over at once.
   */
  TakeOverMs: int,
});
export type CopyPlan = Infer<typeof CopyPlan>;

/**
 * The cluster's record of all volumes that have the same name, across all nodes. The name is the
 * record's id. Folders from bind mounts have such records too, named by their absolute path.
 */
export const Volume = obj({
  ...metaFields,
  Places: list(VolumePlace),
  /** Only until the migration. A move is a row of the table `job`. */
  Move: opt(VolumeMove),
  LastMove: opt(MoveResult),
  CopyPlan: opt(CopyPlan),
  Copies: opt(list(VolumeCopy)),
  /** Why the last attempt to copy the volume failed. */
  CopyProblem: opt(str),
  /** Set with `CopyProblem` if the other node has no room for the copy. */
  CopyLacksRoom: opt(bool),
  /**
   * The set-aside data that could replace lost data. Only stored while a task waits for lost data
   * of this volume.
   */
  Aside: opt(list(AsideData)),
  /** Set from a restore that has given up excluded data until a node has files in it again. */
  Blank: opt(Blank),
  ...backupFields,
});
export type Volume = Infer<typeof Volume>;

/**
 * The maximum number of records. Further volumes get none, and do not tie their tasks to a node.
 */
export const MAX_VOLUMES = 10_000;

/** The names that Docker accepts. */
const NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,254}$/;
export const isVolumeName = (text: string): boolean => NAME.test(text);

/**
 * True if the name looks like the random name that the engine gives to an anonymous volume, that
 * is, to a volume mount without a source.
 */
export const isAnonymous = (name: string): boolean => /^[0-9a-f]{64}$/.test(name);

/**
 * Service label that decides what tasks do if their data is on another node: `stay` makes them wait
 * for that node, and `anywhere` lets them start without the data. Takes precedence over the
 * cluster's policy.
 */
export const VOLUMES_LABEL = "io.fleet.volumes";
export const VOLUME_POLICIES = ["anywhere", "stay"] as const;
export type VolumePolicy = typeof VOLUME_POLICIES[number];

/**
 * Service label with a list of mounts, each named by its source or its target. A listed folder is
 * the same on all nodes. All replicas use a listed volume together, on one node.
 */
export const SHARED_DATA_LABEL = "io.fleet.volumes.shared";

/**
 * Why tasks must not start on a node's data. `missing`: the data is gone. `other`: it is gone, and
 * the node has different files under its name.
 */
export const DataFlaw = oneOf(["missing", "other"]);
export type DataFlaw = Infer<typeof DataFlaw>;

/** A node reports at most this many {@link labelMark}s for one volume. */
export const MAX_LABEL_MARKS = 64;

/** A volume's labels without those of Docker and fleet. */
export const personsLabels = (labels: Readonly<Record<string, string>> = {}): [string, string][] =>
  Object.entries(labels).filter(([name]) => !/^(com\.docker|io\.fleet)\./.test(name));

/**
 * A hash of a label and its value. Nodes report the hash, because the value can be long or secret.
 */
export const labelMark = ([name, value]: readonly [string, string]): number =>
  fnv32(`${name}=${value}`);

/** A node's answer about one of its volumes or folders. Missing data has no entry, or a `flaw`. */
export const NodeData = obj({
  name: str,
  /** The data is not on this node: a network file system, another driver, a socket or a device. */
  isShared: bool,
  /** Set beside `isShared` for a socket, a pipe or a device. */
  isSpecial: opt(bool),
  isEmpty: bool,
  /** When the folder was created. A new value shows that the volume was deleted and made anew. */
  birth: opt(v.pipe(str, v.maxLength(64))),
  /** The project of Docker Compose that has made the volume. */
  project: opt(v.pipe(str, v.maxLength(256))),
  /**
   * The {@link labelMark} of each of {@link personsLabels}. Absent if the volume has too many
   * labels.
   */
  labels: opt(v.pipe(list(int), v.maxLength(MAX_LABEL_MARKS))),
  /** Where the folder is, if a symbolic link leads there. */
  path: opt(PathText),
  traits: opt(DataTraits),
  /**
   * Set if the node's own check has found the data missing or replaced. The finding applies only
   * while the data has this `generation`. `mount` is the mount point whose disk is gone, and
   * `hasDiskFailed` marks a disk that is mounted but fails.
   */
  flaw: opt(
    obj({ kind: DataFlaw, generation: str, mount: opt(PathText), hasDiskFailed: opt(bool) }),
  ),
  /** Set if the node's own check has found no flaw, to the generation that it has checked. */
  soundIn: opt(str),
});
export type NodeData = Infer<typeof NodeData>;

/** How long the source of a move keeps its old data aside. */
export const MOVED_KEPT_MS = 7 * 24 * 60 * 60_000;

/** How often a node tells the leader the fingerprint of its volumes. */
export const VOLUME_FINGERPRINT_INTERVAL_MS = 60_000;

/** A hash of the names of a node's volumes. The order of the names does not matter. */
export function volumesFingerprint(names: readonly string[]): number {
  return fnv32(names.toSorted().join(" "));
}
