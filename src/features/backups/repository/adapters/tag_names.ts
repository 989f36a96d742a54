/**
 * The tags with which fleet describes its snapshots in restic. The backup of a volume is one
 * snapshot:
 *
 *     fleet-volume  fleet-cluster-k3x  fleet-node-h1  fleet-slot-shop_db=shop_db.1
 *
 * The backup of a stack is one snapshot for each node, and then a record that lists them:
 *
 *     fleet-part  fleet-stack-shop  fleet-node-h1  fleet-path-shop_db=/data  (its id is 4f2a91c0)
 *     fleet-app   fleet-stack-shop  fleet-version-7  fleet-has-4f2a91c0
 */

// The kind of a snapshot. Each snapshot has exactly one of these tags.

/** A finished snapshot of one name. restic's field for the host has that name. */
export const WHOLE = "fleet-volume";
/** A finished snapshot of several names. */
export const SET = "fleet-set";
/** A live snapshot, which only shortens the time for which containers are frozen. */
export const PASS = "fleet-pass";
/**
 * An empty snapshot that marks another one as unusable. It is written if the snapshot of a failed
 * backup cannot be removed, and its host field has the short id of that snapshot.
 */
export const VOID = "fleet-void";
/** One node's data in a stack's backup. It counts only once a {@link RECORD} names it. */
export const PART = "fleet-part";
/**
 * The last snapshot of a stack's backup. It has what the stack ran, and names each {@link PART}.
 */
export const RECORD = "fleet-app";
/** The tag of a state's snapshot, and also the host name that restic stores with it. */
export const STATE = "fleet-state";
/** The tag of a snapshot with one image's files. The snapshot's host name is the image's id. */
export const IMAGE = "fleet-image";

// Facts about a snapshot. Most of these are the beginnings of tags, and a value follows.

/** Followed by the stack's name, on all snapshots of its backups. */
export const STACK = "fleet-stack-";
/** On a record, once for each of its parts. Followed by the part's short id. */
export const HAS = "fleet-has-";
/** On a state or a record. Followed by the id of an {@link IMAGE} that it needs. */
export const NEEDS = "fleet-needs-";
/** Followed by each name that a partial backup could not save. */
export const MISSING = "fleet-missing-";
/** On the record of a partial backup. It begins like a {@link HAS} tag, and names no part. */
export const PARTIAL = `${HAS}partial`;
/** On a record. Followed by the number of the stack's version. */
export const VERSION = "fleet-version-";
/** Followed by the cluster's id, because several clusters can use one repository. */
export const CLUSTER = "fleet-cluster-";
/** Followed by `ID=UNTIL` for each of the cluster's ancestors, oldest first. */
export const ANCESTOR = "fleet-after-";
/** Followed by the name of the data's node, because a volume can have different data on each. */
export const NODE = "fleet-node-";
/** Followed by `NAME=PATH` for each name of a set. */
export const PATH = "fleet-path-";
/** Followed by `NAME=SLOT` for each replica, such as `shop_db.1`, that used the data. */
export const SLOT = "fleet-slot-";
/** Followed by `NAME=UID.GID.MODE/…` for the folders above the data, nearest first. */
export const PARENTS = "fleet-parents-";
/** Followed by `NAME=JSON` with the size and the creation time of each name. */
export const CONTENT = "fleet-content-";
/** Followed by `NUMBER=TEXT` for each piece of the bytes that restic loses; see `exact_bytes.ts`. */
export const EXACT = "fleet-exact-";
/** Followed by a digest of the data's mounting, in which alone restic may trust its stamps. */
export const MOUNTING = "fleet-mounting-";
/** On a backup that a person has started. Scheduled backups lack it. */
export const BY_HAND = "fleet-by-hand";
