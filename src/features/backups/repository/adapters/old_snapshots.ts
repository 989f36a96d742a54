/**
 * Decides which snapshots are deleted after a backup: those that the keep rules no longer keep, and
 * the remains of failed backups. The last backup before a loss of data, as when a volume was
 * emptied, is never deleted: it is "pinned".
 */
import { type KeepRules, kinship } from "@/src/model/data/volume_backup.ts";
import { keptForLosses } from "../core/find_losses.ts";
import type { RepositoryAccess } from "../model/backup_repository.ts";
import { shortResticId } from "../model/restic_ids.ts";
import { keptBackups } from "./keep_rules.ts";
import {
  clusterOfTags,
  hasTag,
  isOfCluster,
  missingOf,
  nodeOf,
  type Part,
  partIdsOf,
  partsOf,
} from "./read_tags.ts";
import {
  isByHand,
  lossesOf,
  lossesOfStacks,
  separateFailed,
  stackBackupsIn,
} from "./snapshot_history.ts";
import type { Listed } from "./snapshot_list.ts";
import { BY_HAND, PASS, RECORD, STATE } from "./tag_names.ts";
import { taggedNode } from "./write_tags.ts";
import { SnapshotOrigins } from "./snapshot_origins.ts";

/** A volume or folder, with the replicas that use it. */
export type Data = Pick<Part, "name" | "slots">;

/** The volumes and folders that a node has just saved, and their rules. */
interface VolumeRetention {
  readonly access: RepositoryAccess;
  readonly data: readonly Data[];
  /** The node's name. Undefined stands for this machine's host name. */
  readonly node: string | undefined;
  readonly keep: KeepRules;
  /** If true, other nodes have other data under these names, with snapshots of their own. */
  readonly ownHistory: boolean;
}

/** The snapshots to delete after a backup of volumes or folders. */
export function oldVolumeSnapshots(found: readonly Listed[], retention: VolumeRetention): Listed[] {
  // `waste` is the remains of failed backups, and `sound` is the snapshots of all other backups.
  const { sound, waste } = separateFailed(found);
  const passes = sound.filter((snapshot) => isSpentPass(snapshot, retention));
  const finished = sound.filter((snapshot) => !hasTag(snapshot, PASS) && !hasTag(snapshot, STATE));
  // The rules apply only to this cluster's snapshots. Even an ancestor may still need its own.
  const own = finished.filter(({ tags }) => isOfCluster(tags, retention.access));
  const origins = new SnapshotOrigins(found, retention.access);
  // These are the short ids of the last backup before each loss, and of the first one after it.
  const pinned = keptForLosses(lossesOf(finished, origins));
  const old = expired(own, retention).filter((snapshot) => !pinned.has(shortResticId(snapshot.id)));
  return [...waste, ...passes, ...old];
}

/**
 * A "pass" is a live snapshot, which only speeds up the final one. It is spent once its data
 * is saved. Other clusters' passes stay, because their backups may still build on them.
 */
function isSpentPass(snapshot: Listed, { access, data }: VolumeRetention): boolean {
  if (!hasTag(snapshot, PASS)) return false;
  // A pass has the name of a volume or folder in restic's field for the host.
  if (!data.some(({ name }) => name === snapshot.hostname)) return false;
  return isOfCluster(snapshot.tags, access) || clusterOfTags(snapshot.tags) === undefined;
}

/** A snapshot of several volumes expires only if the rules drop it for every one of them. */
function expired(snapshots: readonly Listed[], retention: VolumeRetention): Listed[] {
  // For each snapshot, the number of its volumes and folders whose rules drop it.
  const drops = new Map<Listed, number>();
  for (const data of retention.data) {
    const history = snapshots.filter((snapshot) => isInHistory(snapshot, data, retention));
    const kept = keptBackups(history, retention.keep, isByHand);
    for (const snapshot of history) {
      if (!kept.has(snapshot)) drops.set(snapshot, (drops.get(snapshot) ?? 0) + 1);
    }
  }
  return [...drops.keys()].filter((snapshot) => drops.get(snapshot) === partsOf(snapshot).length);
}

/** Whether the snapshot has a state of this data, and not other data under the same name. */
function isInHistory(snapshot: Listed, data: Data, retention: VolumeRetention): boolean {
  const saved = partsOf(snapshot).find((part) => part.name === data.name);
  if (!saved) return false;
  // The replicas that used the data decide: `kinship` says whether they are the `same` or others of
  // the service. If they do not tell, the node does.
  const relation = kinship(saved.slots, data.slots);
  if (relation !== "unknown") return relation === "same";
  return !retention.ownHistory || nodeOf(snapshot.tags) === taggedNode(retention.node);
}

/**
 * The snapshots to delete among this cluster's snapshots of one stack. Parts that no remaining
 * record names are deleted.
 * @param spared the id of a backup that stays
 */
export function oldStackSnapshots(
  found: readonly Listed[],
  keep: KeepRules,
  access: RepositoryAccess,
  spared?: string,
): Listed[] {
  const snapshots = found
    .filter((snapshot) => !hasTag(snapshot, STATE) && isOfCluster(snapshot.tags, access));
  // The rules see only the backups whose records find all their parts.
  const backups = stackBackupsIn(snapshots);
  const kept = keptStackBackups(backups, keep);
  const pinned = keptForLosses(
    lossesOfStacks(stackBackupsIn(found), new SnapshotOrigins(found, access)),
  );
  if (spared !== undefined) pinned.add(shortResticId(spared));
  const old = backups.filter((backup) =>
    !kept.has(backup) && !pinned.has(shortResticId(backup.id))
  );
  const oldIds = new Set(old.map((backup) => backup.id));
  // A record that lacks a part keeps its other parts, because a person may bring the file back.
  const remainingRecords = snapshots
    .filter((record) => hasTag(record, RECORD) && !oldIds.has(record.id));
  const neededIds = new Set(
    remainingRecords.flatMap(({ id, tags }) => [shortResticId(id), ...partIdsOf(tags)]),
  );
  return snapshots.filter((snapshot) => !neededIds.has(shortResticId(snapshot.id)));
}

interface Tagged {
  readonly time: string;
  readonly hostname: string;
  readonly tags?: readonly string[] | null;
}

/** The snapshot that describes a stack's backup, and in `parts` the snapshots with its data. */
type TaggedBackup = Tagged & { readonly parts: readonly Tagged[] };

/**
 * The backups that stay. The rules are also applied to the whole backups alone, so no partial
 * backup displaces one. If the newest backup lacks some data, the last backup with it stays too.
 * @param backups newest first
 */
function keptStackBackups<T extends TaggedBackup>(
  backups: readonly T[],
  keep: KeepRules,
): Set<T> {
  // The keep rules spare recent backups that a person has started ("by hand").
  const isByHand = ({ parts }: T) => parts.some(({ tags }) => tags?.includes(BY_HAND));
  // `missingOf` reads from the tags which volumes and folders a backup could not save.
  // Data that no backup has, as on a network file system, makes none better than another.
  const saved = new Set(
    backups.flatMap(({ parts }) => parts.flatMap(partsOf)).map(({ name }) => name),
  );
  const whole = backups.filter(({ tags }) => !missingOf(tags).some((name) => saved.has(name)));
  const missingInNewest = missingOf(backups[0]?.tags);
  const lastWithMissingData = missingInNewest.flatMap((name) =>
    backups.find((backup) => hasAllOf(backup, name)) ?? []
  );
  return new Set([
    ...keptBackups(backups, keep, isByHand),
    ...keptBackups(whole, keep, isByHand),
    ...lastWithMissingData,
  ]);
}

/** Whether the backup has saved the volume or folder on every node that had it. */
const hasAllOf = ({ tags, parts }: TaggedBackup, name: string): boolean =>
  !missingOf(tags).includes(name) && parts.flatMap(partsOf).some((part) => part.name === name);
