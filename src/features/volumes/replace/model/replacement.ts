/** What the leader asks of a node to replace data, and what the node answers. */
import { bool, type Infer, labels, list, obj, oneOf, opt, str, uint } from "@/src/model/json.ts";
import { UncheckedAccess } from "./repository_access.ts";

/**
 * Every step can be repeated, and catches up on the steps before it.
 * - `plan` changes nothing. It says what the disks have room for.
 * - `stage` fetches data while containers run.
 * - `complete` fetches the rest, and needs the containers stopped. The old data is still whole.
 * - `replace` changes the data, and returns when it is on the disk.
 * - `drop` deletes the staged data of a job that has ended.
 */
export const REPLACE_STEPS = ["plan", "stage", "complete", "replace", "drop"] as const;
export type ReplaceStep = typeof REPLACE_STEPS[number];

/**
 * Another app's folder at the path `inner`, such as `/wiki`, inside the restored folder `name`.
 * `isLost` says that the other app misses its data.
 */
export const InnerFolder = obj({ name: str, inner: str, isLost: opt(bool) });
export type InnerFolder = Infer<typeof InnerFolder>;

export const RequestedPart = obj({
  name: str,
  /** A snapshot's id, or the time of set-aside data or of a checkpoint. */
  version: opt(str),
  /** The labels for a new volume. */
  labels: opt(labels),
  /** That of a move's `ArrivingPart`. */
  sentAs: opt(str),
  /** The name under which a restore's source has the data, if its folder has moved since. */
  savedAs: opt(str),
  /** Where the name led in a restore's plan. The restore fails if it leads elsewhere now. */
  realPath: opt(str),
  /** A restore leaves the part as it is if one of its files was written after this time. */
  staysIfNewerThan: opt(str),
});
export type RequestedPart = Infer<typeof RequestedPart>;

export const ReplaceRequest = obj({
  /** The job's start time. It identifies the job, and the old data is set aside as `NAME@at`. */
  at: str,
  /** Where the new data is. `incoming` has the data of a move, and `copies` the standby copies. */
  source: oneOf(["repository", "aside", "checkpoint", "incoming", "copies"]),
  /** All of the job's volumes and folders on the node, also those inside others. */
  parts: list(RequestedPart),
  /** Set if a move must fail rather than set data aside that may exist nowhere else. */
  sparesUnique: opt(bool),
  /** How to open the backup repository, if that is the source. */
  access: opt(UncheckedAccess),
  /** The backup repository, if it is a folder. Its files stay as they are unless the data moves. */
  repository: opt(str),
  /** The folders that a restore or a failover leaves as they are. Their apps may keep running. */
  ofOtherApps: opt(list(InnerFolder)),
  /** The folders of projects around a restore's data, whose compose files can be missing. */
  projects: opt(list(str)),
  /** Consent to delete the files that differ, on a disk without room to set them aside. */
  mayOverwrite: opt(bool),
  /**
   * Set for the undo of an update, which can ask nobody for consent. Files without room then go to
   * the engine's disk.
   */
  isUndo: opt(bool),
  /** Set after the loss of all machines. The node need not have the mounts of the lost one. */
  isNewMachine: opt(bool),
});
export type ReplaceRequest = Infer<typeof ReplaceRequest>;

/** What is set aside: all of the old data, only its files that differ, or nothing. */
export const Kept = oneOf(["whole", "changes", "nothing"]);
export type Kept = Infer<typeof Kept>;

/**
 * A path inside the data that stays as it is. `unsaved` means a mounted disk of which the source
 * has no file.
 */
export const Spared = obj({ path: str, why: oneOf(["read-only", "unsaved"]) });
export type Spared = Infer<typeof Spared>;

export const PartResult = obj({
  name: str,
  /** The size of the new data. It is 0 for a part inside another, whose result counts it. */
  bytes: uint,
  kept: Kept,
  /**
   * Set unless `kept` is `whole`: the room that keeping more would need, the disk's room, and the
   * size of the set-aside data on it.
   */
  room: opt(obj({ needed: uint, free: uint, aside: opt(uint) })),
  /** Set if the source lacks the part, so that it stays as it is. */
  isLeft: opt(bool),
  /** Set if the part stays as it is, because it has newer files than the source. */
  isNewer: opt(bool),
  spared: opt(list(Spared)),
  /**
   * Set after the return to a checkpoint, for the files that were made since: their number, the
   * first few names, and the folders that have them now.
   */
  added: opt(obj({ count: uint, names: list(str), place: opt(str) })),
});
export type PartResult = Infer<typeof PartResult>;

/** Adds trees in which the part's new files are set aside. */
export function withAsideTrees(result: PartResult, trees: readonly string[]): PartResult {
  const { added } = result;
  if (!added || trees.length === 0) return result;
  const places = added.place === undefined ? trees : [added.place, ...trees];
  return { ...result, added: { ...added, place: places.join(" and ") } };
}

/** The request for all of a job's parts on one node. */
export interface NodeShare {
  readonly nodeId: string;
  readonly request: ReplaceRequest;
}

interface SharedPart {
  readonly Name: string;
  readonly NodeID: string;
  readonly SavedAs?: string;
  readonly version: string;
}

const requestedPart = ({ Name: name, SavedAs: savedAs, version }: SharedPart): RequestedPart => (
  { name, version, ...(savedAs && { savedAs }) }
);

/** Groups a job's parts by their nodes. */
export const nodeShares = (
  parts: readonly SharedPart[],
  request: Omit<ReplaceRequest, "parts">,
): NodeShare[] =>
  [...Map.groupBy(parts, ({ NodeID }) => NodeID)].map(([nodeId, nodeParts]) => ({
    nodeId,
    request: { ...request, parts: nodeParts.map(requestedPart) },
  }));
