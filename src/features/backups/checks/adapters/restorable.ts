/**
 * Lets the restore of a damaged backup fail early, with a message that names the newest whole
 * backup.
 */
import { FleetError } from "@/src/base/errors.ts";
import { kinship } from "@/src/model/data/volume_backup.ts";
import { clusterOfTags, partsOf } from "../../repository/adapters/read_tags.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import { withoutFileNames } from "../../repository/adapters/restic_words.ts";
import type { Listed } from "../../repository/adapters/snapshot_list.ts";
import { shortResticId } from "../../repository/model/restic_ids.ts";
import { READ_ALL, REPAIR, wholeText } from "../../records/model/damage_words.ts";
import { damagedAmong } from "./damaged_snapshots.ts";
import { type OwnedBackup, ownedBackups, ownerKey } from "./owned_backups.ts";
import { RepositoryReader } from "../../repository/adapters/repository_reader.ts";
import { checkPackList } from "./restic_check.ts";
import { snapshotsUsing } from "./restic_find.ts";

/**
 * The first search for a whole backup tests this many backups, and each next one ten times more.
 */
const FIRST_SEARCH_SIZE = 10;
/** A blob is restic's piece of a file's data. */
const BAD_BLOB = /\bblob (?:<data\/)?([0-9a-f]{8})/;
const BAD_FILE = /^ignoring error for (\/.*?): (?:StreamPack: )?ciphertext/;

/** Returns the damaged ones among the snapshots with these short ids. */
type FindDamaged = (ids: readonly string[]) => Promise<Set<string>>;

/**
 * Checks that the repository has all files of these snapshots, and reads no data. The node's cache
 * counts, because it serves the restore too. If the check itself fails, the restore may go on.
 * @throws FleetError invalid
 */
export async function checkRestorable(
  restic: Restic,
  snapshots: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (snapshots.length === 0) return;
  // The `catch` ignores every failure except a cancellation, and leaves `refusal` undefined.
  const refusal = await explainDamage(
    new RepositoryReader(restic, signal),
    snapshots.map(shortResticId),
  )
    .catch(() => signal.throwIfAborted());
  if (refusal) throw unreadableBackup(refusal);
}

/**
 * Runs a restic command that reads a snapshot, and ends it at the first damage.
 * @throws FleetError invalid
 */
export async function readSnapshot(
  restic: Restic,
  args: readonly [command: string, snapshot: string, ...more: string[]],
  { signal, ...receivers }: {
    readonly signal: AbortSignal;
    readonly output?: WritableStream<Uint8Array>;
    readonly onBytes?: (bytes: Uint8Array) => void;
  },
): Promise<void> {
  const reader = new RepositoryReader(restic, signal);
  const snapshot = args[1];
  let badBlob: string | undefined;
  let badFile: string | undefined;
  const onError = (line: string): void => {
    badBlob ??= BAD_BLOB.exec(withoutFileNames(line))?.[1];
    badFile ??= BAD_FILE.exec(line)?.[1];
  };
  // `isStrict` ends restic at the first damaged file.
  if (await reader.attempt(args, { ...receivers, onError, isStrict: true }) === "done") return;

  // An unplugged disk looks like damage, because all files are missing. In that case this command
  // throws the true error.
  await reader.command(["cat", "config"]);
  // In some versions of restic, `restore` names only the file, and `dump` names its blob.
  if (badFile && !badBlob) {
    await reader.command(["dump", snapshot, badFile], { onError, output: new WritableStream() })
      .catch(() => {});
  }
  const refusal = await explainDamage(reader, [shortResticId(snapshot)], badBlob)
    .catch(() => signal.throwIfAborted());
  throw unreadableBackup(
    refusal ||
      `data of this backup is damaged in the repository: ${READ_ALL} names the newest whole backup`,
  );
}

/**
 * The fact `isUnread` tells callers that the backup is at fault, so no other node can do better.
 */
function unreadableBackup(message: string): FleetError {
  return new FleetError("invalid", message, { facts: { isUnread: true } });
}

/**
 * Says why one of the snapshots cannot be restored, and what to do. Undefined if none is damaged.
 * @param badBlob a piece of data that restic has found changed
 */
async function explainDamage(
  reader: RepositoryReader,
  snapshotIds: readonly string[],
  badBlob?: string,
): Promise<string | undefined> {
  // This notes in the reader which files of data ("packs") are missing or cut short.
  const { cutPackSizes } = await checkPackList(reader);
  const findDamaged: FindDamaged = async (ids) => {
    const damaged = await damagedAmong(reader, ids, cutPackSizes);
    if (!badBlob) return damaged;
    const rest = ids.filter((id) => !damaged.has(id));
    return damaged.union(await snapshotsUsing(reader, rest, { flag: "--blob", ids: [badBlob] }));
  };
  const [damagedId] = await findDamaged(snapshotIds);
  if (damagedId === undefined) return undefined;
  if (reader.hasBadIndex()) {
    return `the index of the backup repository is damaged: run ${REPAIR}, and try again`;
  }

  const snapshots = await reader.snapshots();
  const snapshotsById = new Map(
    snapshots.map((snapshot) => [shortResticId(snapshot.id), snapshot]),
  );
  const backups = ownedBackups([...snapshotsById.values()]);
  // The backups are sorted newest first. `needs` has the short ids of all snapshots of a backup.
  const damagedBackup = backups.find((backup) => backup.needs.includes(damagedId));
  const candidates = backups.filter((backup) =>
    damagedBackup !== undefined && canReplace(backup, damagedBackup, snapshotsById)
  );
  const whole = await firstWhole(candidates, findDamaged);
  const name = damagedBackup?.ID ?? damagedId;
  const wayOut = whole ? `restore that one, or try ${REPAIR}` : `try ${REPAIR}`;
  return `the repository has lost data of backup ${name}, and ${wholeText(whole)}: ${wayOut}`;
}

/** Whether `backup` is another backup of the same data, and has all its snapshots. */
function canReplace(
  backup: OwnedBackup,
  damaged: OwnedBackup,
  snapshotsById: ReadonlyMap<string, Listed>,
): boolean {
  if (backup === damaged || ownerKey(backup) !== ownerKey(damaged)) return false;
  const snapshot = snapshotsById.get(backup.ID)!;
  const damagedSnapshot = snapshotsById.get(damaged.ID)!;
  if (clusterOfTags(snapshot.tags) !== clusterOfTags(damagedSnapshot.tags)) return false;
  // Another replica of the service has other data under the same name.
  if (kinship(slotsOf(snapshot), slotsOf(damagedSnapshot)) === "sibling") return false;
  return backup.needs.every((id) => snapshotsById.has(id));
}

/** The replicas that used the snapshot's data, such as `shop_db.1`. */
function slotsOf(snapshot: Listed): string[] {
  return partsOf(snapshot).flatMap((part) => part.slots);
}

/** The first of the backups without damage, or undefined if all are damaged. */
async function firstWhole(
  backups: readonly OwnedBackup[],
  findDamaged: FindDamaged,
): Promise<OwnedBackup | undefined> {
  const unsearched = [...backups];
  for (let size = FIRST_SEARCH_SIZE; unsearched.length > 0; size *= 10) {
    const batch = unsearched.splice(0, size);
    const damagedIds = await findDamaged(batch.flatMap((backup) => backup.needs));
    const whole = batch.find((backup) => !backup.needs.some((id) => damagedIds.has(id)));
    if (whole) return whole;
  }
  return undefined;
}
