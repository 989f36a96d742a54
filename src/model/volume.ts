import { fnv32 } from "../base/fnv.ts";
import { int, list, obj, oneOf, opt, str } from "./json.ts";
import type { Infer } from "./json.ts";
import { metaFields } from "./meta.ts";
import { expand } from "./task_template.ts";
import type { Task } from "./task.ts";
import { backupFields, JobResult } from "./volume_backup.ts";

/**
 * Records that a service slot, such as `shop_db.1`, has used a volume's data. `At` is when the slot
 * last started a task that mounts the volume.
 */
export const VolumeUser = obj({
  Slot: str,
  At: str,
  /**
   * The stack that the task's service belongs to. Absent if the service is not in a stack, or if an
   * older version of fleet wrote the record.
   */
  Stack: opt(str),
});
export type VolumeUser = Infer<typeof VolumeUser>;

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
  /**
   * The id of another node, set if a task started here although the data it should have used was on
   * that node. That data is either newer, or is what the task's slot used before.
   */
  NewerOn: opt(str),
  /**
   * Set if this data is a copy that replaced the data of a lost node. `At` is when the copy was
   * made, and `LostAt` is when the node was lost.
   */
  FromCopy: opt(obj({ At: str, LostAt: opt(str) })),
  /**
   * The last backup of this node's data. Only stored while the volume is in use on several nodes,
   * each with its own data.
   */
  Backup: opt(JobResult),
});
export type VolumePlace = Infer<typeof VolumePlace>;

/**
 * A standby copy of a volume's data. `From` is the source node, and is empty if the original data
 * is lost. No task uses a copy until it replaces lost data.
 */
export const VolumeCopy = obj({ NodeID: str, From: str, At: str, Bytes: int });
export type VolumeCopy = Infer<typeof VolumeCopy>;

/**
 * A move of a volume's data to another node, while the move is in progress. No task may use the
 * data during the `switch` phase.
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
  /** Bytes sent so far, out of `Total`. */
  Bytes: opt(int),
  Total: opt(int),
});
export type VolumeMove = Infer<typeof VolumeMove>;

export const MoveResult = obj({
  ID: str,
  From: str,
  To: str,
  At: str,
  /** Why the move failed. */
  Problem: opt(str),
  /** How long the move kept tasks from using the data. */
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
  /**
   * How long the node with the data must be down before a copy takes over; 0 means that the copy
   * takes over only if a user asks for it. If the node was removed, a copy takes over at once.
   */
  TakeOverMs: int,
});
export type CopyPlan = Infer<typeof CopyPlan>;

/**
 * The cluster's record of all volumes that have the same name, across all nodes. The name is the
 * record's id.
 */
export const Volume = obj({
  ...metaFields,
  Places: list(VolumePlace),
  Move: opt(VolumeMove),
  LastMove: opt(MoveResult),
  CopyPlan: opt(CopyPlan),
  Copies: opt(list(VolumeCopy)),
  /** Why the last attempt to copy the volume failed. */
  CopyProblem: opt(str),
  ...backupFields,
});
export type Volume = Infer<typeof Volume>;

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

const NODE: Parameters<typeof expand>[2] = { id: "", hostname: "", architecture: "", os: "" };
/**
 * Matches template placeholders whose value differs between nodes, or between successive tasks of a
 * slot. If a volume's name contains such a placeholder, each node or task gets a separate volume,
 * so the volume does not tie tasks to a node.
 */
const PASSING = /\.Node\.|\.Task\.(ID|Name)/;

/**
 * Names of the task's volumes that store their data on the node itself. Excludes volumes whose data
 * is elsewhere: those with a driver other than `local`, or with driver options (as for NFS).
 */
export function localVolumes(task: Task): string[] {
  const names = (task.Spec.ContainerSpec?.Mounts ?? []).flatMap(
    ({ Type, Source = "", VolumeOptions }) => {
      const { Name: driver = "", Options = {} } = VolumeOptions?.DriverConfig ?? {};
      const isLocal = (driver === "" || driver === "local") && Object.keys(Options).length === 0;
      return Type === "volume" && isLocal && !PASSING.test(Source) ? [nameOf(Source, task)] : [];
    },
  );
  return [...new Set(names)].filter(isVolumeName);
}

function nameOf(source: string, task: Task): string {
  try {
    return expand(source, task, NODE);
  } catch {
    // The template is invalid: the node refuses the task and gives the reason.
    return "";
  }
}

/** How often a node tells the leader the fingerprint of its volumes. */
export const VOLUME_NEWS_MS = 60_000;

/** A hash of the names of a node's volumes. The order of the names does not matter. */
export function volumesFingerprint(names: readonly string[]): number {
  return fnv32(names.toSorted().join(" "));
}
