/**
 * Finds out what is really damaged, after a check has seen something wrong. A check takes no lock,
 * so the removal of old backups can look like damage, which therefore counts only if later runs of
 * restic confirm it.
 */
import { FleetError, kindOf } from "@/src/base/errors.ts";
import { shortResticId } from "../../repository/model/restic_ids.ts";
import { type BadFile, MAX_DAMAGED } from "../../records/model/repository_check.ts";
import { damagedAmong } from "./damaged_snapshots.ts";
import type { OwnedBackup } from "./owned_backups.ts";
import type { RepositoryReader } from "../../repository/adapters/repository_reader.ts";
import { MAX_IDS } from "./restic_find.ts";

/** What the check has seen so far. */
export interface Scan {
  /** The ids of the index files at the check's start. */
  readonly indexes: readonly string[];
  /** Whether restic could list the snapshots. */
  readonly hasList: boolean;
  /** The short ids of the listed snapshots. */
  readonly snapshotIds: ReadonlySet<string>;
  /** The listed backups, and those that should be there and are not. */
  readonly backups: readonly OwnedBackup[];
  /** The error of `restic check`, or undefined if it has passed. */
  readonly failure: unknown;
  /** Whether `restic check` has checked everything. It can do that and still fail. */
  readonly isComplete: boolean;
}

export interface ConfirmedDamage {
  readonly badFiles: BadFile[];
  /** The short ids of the snapshots that need lost data. */
  readonly damagedIds: ReadonlySet<string>;
  /** The short ids of the listed snapshots, damaged or not. */
  readonly listedIds: ReadonlySet<string>;
  /** All backups, except those that were removed during the check. */
  readonly backups: readonly OwnedBackup[];
}

/** @throws if the check has no verdict, because nothing explains what it has seen */
export async function confirmDamage(
  reader: RepositoryReader,
  scan: Scan,
): Promise<ConfirmedDamage> {
  await verifyUnlistedSnapshots(reader, scan.snapshotIds);
  let badFiles = await confirmBadFiles(reader);
  // restic has stopped early, and no bad file explains why.
  if (!scan.isComplete && reader.bad.size === 0) throw noVerdict(scan.failure);

  // Finds the snapshots that need lost data. They are only suspects, because a snapshot that
  // another run has just removed looks the same.
  const mustSearch = scan.failure || reader.bad.size > 0;
  const suspectIds = mustSearch
    ? await damagedAmong(reader, [...scan.snapshotIds])
    : new Set<string>();
  // The search can meet further bad files.
  if (reader.bad.size > badFiles.length) badFiles = await confirmBadFiles(reader);

  const removedIds = await removedDuringCheck(reader, scan);
  const damagedIds = suspectIds.difference(removedIds);
  const hasFoundCause = damagedIds.size > 0 || badFiles.length > 0;
  if ((scan.failure || !scan.hasList) && !hasFoundCause) throw noVerdict(scan.failure);

  const backups = scan.backups.filter((backup) => !removedIds.has(backup.ID));
  return { badFiles, damagedIds, listedIds: scan.snapshotIds, backups };
}

/** Reads the snapshots' files that restic has left out of its list, and notes the bad ones. */
async function verifyUnlistedSnapshots(
  reader: RepositoryReader,
  listedIds: ReadonlySet<string>,
): Promise<void> {
  const present = await reader.list("snapshot");
  const unlisted = present.filter((id) => !listedIds.has(shortResticId(id)));
  // `unlistable` drops those that restic can list now, such as backups made during the check.
  await reader.verify("snapshot", await unlistable(reader, unlisted));
}

/**
 * Compares the reader's bad files with the repository's lists of files: it drops those that the
 * lists contradict, and gives the others their full ids. Returns as many as can be stored.
 */
async function confirmBadFiles(reader: RepositoryReader): Promise<BadFile[]> {
  for (const [kind, files] of Map.groupBy(reader.bad.values(), (file) => file.Kind)) {
    const present = await reader.list(kind);
    const fullIds = new Map(present.map((id) => [shortResticId(id), id]));
    for (const file of files) {
      const id = shortResticId(file.ID);
      const fullId = fullIds.get(id);
      const isConfirmed = isStillBad(file, { isPresent: fullId !== undefined });
      if (isConfirmed) reader.bad.set(id, { ...file, ID: fullId ?? file.ID });
      else reader.bad.delete(id);
    }
  }
  // The stored result has room for a limited number of files. Those with the flaw `changed` must be
  // in it, because only reading all data would find them again. In alphabetical order, `changed`
  // comes before the other flaws, `cut` and `missing`.
  const sorted = [...reader.bad.values()].sort((a, b) => a.Flaw.localeCompare(b.Flaw));
  return sorted.slice(0, MAX_DAMAGED.files);
}

/** Whether the repository's present list of files agrees with the flaw that restic has reported. */
function isStillBad(file: BadFile, { isPresent }: { readonly isPresent: boolean }): boolean {
  if (file.Flaw !== "missing") return isPresent;
  // A missing file is damage only if it is a pack. restic reads a file of any other kind only after
  // it has seen it in a list, so another run must have removed that file just now.
  return file.Kind === "pack" && !isPresent;
}

/**
 * The short ids of the snapshots that another run has removed since the check began.
 * @throws FleetError unavailable if an index file was removed, because data may have gone with it
 */
async function removedDuringCheck(reader: RepositoryReader, scan: Scan): Promise<Set<string>> {
  const [indexes, snapshots] = await Promise.all([reader.list("index"), reader.list("snapshot")]);
  if (!new Set(scan.indexes).isSubsetOf(new Set(indexes))) throw noVerdict();
  return scan.snapshotIds.difference(new Set(snapshots.map(shortResticId)));
}

/**
 * The error of a check without a verdict. It is restic's `failure`, unless that claims damage. No
 * later run has confirmed such damage, so the error then only asks for another try.
 */
function noVerdict(failure?: unknown): unknown {
  if (failure && kindOf(failure) !== "corrupt") return failure;
  return new FleetError("unavailable", "the repository changed during the check: try again");
}

/**
 * Narrows these full ids down to the snapshots that restic may be unable to list. It bisects,
 * because restic 0.12 fails the whole list at one snapshot that is cut short.
 */
async function unlistable(
  reader: RepositoryReader,
  ids: readonly string[],
): Promise<string[]> {
  if (ids.length <= 1) return [...ids];
  if (ids.length <= MAX_IDS) {
    const listed = await reader.snapshots(ids).catch(() => undefined);
    if (listed) return [...new Set(ids).difference(new Set(listed.map(({ id }) => id)))];
  }
  // This throws if the repository no longer opens, which ends the search.
  await reader.command(["cat", "config"]);
  const middle = Math.floor(ids.length / 2);
  return [
    ...await unlistable(reader, ids.slice(0, middle)),
    ...await unlistable(reader, ids.slice(middle)),
  ];
}
