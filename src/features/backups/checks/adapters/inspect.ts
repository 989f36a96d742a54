/**
 * Runs one check of the backup repository on a node, at the leader's request. A check takes no
 * lock, and changes nothing.
 */
import { FleetError, kindOf } from "@/src/base/errors.ts";
import { isOlder } from "@/src/base/versions.ts";
import { discardTree } from "@/src/features/volumes/disks/adapters/folders.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import {
  NEWER_RESTIC,
  type RepositoryAccess,
  RESTIC,
} from "../../repository/model/backup_repository.ts";
import { shortResticId } from "../../repository/model/restic_ids.ts";
import type { Inspection } from "../check_calls.model.ts";
import type { ReadRound, RepositoryCheck } from "../../records/model/repository_check.ts";
import { confirmDamage, type Scan } from "./confirm_damage.ts";
import { damageRecord } from "./damage_record.ts";
import { inventoryOf, withVanished } from "./inventory.ts";
import { ownedBackups } from "./owned_backups.ts";
import { checkAndReadData, keepChangedPacks } from "./read_data.ts";
import { RepositoryReader } from "../../repository/adapters/repository_reader.ts";
import { silentMounts } from "@/src/features/volumes/disks/adapters/silent_mounts.ts";

/** What a check or a repair needs from its node. */
export interface CheckingNode {
  restic(access: RepositoryAccess): Restic;
  /** For temporary files. The agent empties it when it starts. */
  readonly folder: string;
}

type Verdict = Omit<RepositoryCheck, "ID">;

/**
 * Returns the result, which has `Damage` if anything is damaged.
 * @throws FleetError if the repository cannot be opened, or the check cannot tell if it is sound
 */
export async function inspectRepository(
  node: CheckingNode,
  request: Inspection,
  signal: AbortSignal,
): Promise<RepositoryCheck> {
  const { access } = request;
  // An older restic would overlook packs that are cut short.
  if (isOlder(await node.restic(access).version(signal), RESTIC.oldest)) {
    throw new FleetError("invalid", `its restic is too old to check backups: ${NEWER_RESTIC}`);
  }
  const emptyCache = await Deno.makeTempDir({ dir: node.folder, prefix: "check-" });
  try {
    const cache = mayUseNodeCache(request) ? undefined : emptyCache;
    const reader = new RepositoryReader(node.restic(access), signal, cache);
    const config = await node.restic(access)
      .json<{ id: string }>(["cat", "config", "--no-lock"], { signal });
    const ownRequest = forRepository(request, config.id);
    const lacksKey = await lacksPersonsKey(node, ownRequest, reader);
    const verdict = await inspect(reader, ownRequest, lacksKey);
    return { ID: config.id, ...verdict };
  } finally {
    await discardTree(emptyCache);
  }
}

/**
 * The copies in the node's cache would hide lost files, so a check normally starts with an empty
 * cache. If a person has limited the daily reading, checks that read no data avoid that download.
 */
function mayUseNodeCache({ dailyBytes, read, known }: Inspection): boolean {
  return dailyBytes !== undefined && read === "nothing" && !known?.Damage;
}

/** Drops the leader's earlier knowledge if it is about another repository, such as another disk. */
function forRepository(request: Inspection, repositoryId: string): Inspection {
  if (!request.known || request.known.ID === repositoryId) return request;
  const { known: _known, ...rest } = request;
  return { ...rest, expected: [] };
}

/**
 * Whether the person's password no longer opens the repository. Nodes use a second password of
 * their own, so backups would go on, but a recovery on a new machine would fail.
 */
async function lacksPersonsKey(
  node: CheckingNode,
  { access, password, known }: Inspection,
  reader: RepositoryReader,
): Promise<boolean> {
  // Only managers get the password, so a worker repeats the last result.
  if (password === undefined) return known?.Damage?.LacksKey ?? false;
  try {
    const restic = node.restic({ url: access.url, env: access.env, password });
    await new RepositoryReader(restic, reader.signal).command(["cat", "config"]);
    return false;
  } catch (error) {
    // restic gives up at the first key file that it cannot parse. So a damaged key file also locks
    // the person out, with another error than that of a wrong password.
    await reader.verify("key", await reader.list("key"));
    if (kindOf(error) === "unauthorized" || reader.bad.size > 0) return true;
    throw error;
  }
}

async function inspect(
  reader: RepositoryReader,
  request: Inspection,
  lacksKey: boolean,
): Promise<Verdict> {
  const [indexes, locks] = await Promise.all([reader.list("index"), reader.list("lock")]);
  const snapshots = await reader.snapshots().catch(() => undefined);
  const { failure, isComplete, round } = await checkAndReadData(reader, request);
  const scan: Scan = {
    indexes,
    hasList: snapshots !== undefined,
    snapshotIds: new Set(snapshots?.map((snapshot) => shortResticId(snapshot.id))),
    backups: withVanished(ownedBackups(snapshots ?? [], request.access), request),
    failure,
    isComplete,
  };
  const verdict: Verdict = {
    CheckedAt: request.at,
    Inventory: inventoryOf(scan.backups),
    ...readingProgress(round, request.known),
  };

  // A lock that was still being written at the start is complete or gone by now.
  await verifyLocks(reader, request.access.url, locks);
  // Packs that an earlier check has found changed stay bad, unless this check has read them.
  await keepChangedPacks(reader, request, round);
  if (!lacksKey && looksSound(reader, scan)) return verdict;

  const confirmed = await confirmDamage(reader, scan);
  const damage = damageRecord(confirmed, request, lacksKey);
  return damage ? { ...verdict, Damage: damage } : verdict;
}

/**
 * How far the data was read back. `ReadAt` is the start of the last round that has ended.
 * @param round undefined if this check has read no data
 */
function readingProgress(
  round: ReadRound | undefined,
  lastCheck: RepositoryCheck | undefined,
): Pick<Verdict, "Round" | "ReadAt"> {
  const Round = round ?? lastCheck?.Round;
  const ReadAt = round && round.Done === round.Shares ? round.StartedAt : lastCheck?.ReadAt;
  return { ...(Round && { Round }), ...(ReadAt && { ReadAt }) };
}

/** Whether restic has found no fault, and each backup has all of its snapshots. */
function looksSound(reader: RepositoryReader, scan: Scan): boolean {
  if (scan.failure || reader.bad.size > 0 || !scan.hasList) return false;
  return scan.backups.every((backup) => backup.needs.every((id) => scan.snapshotIds.has(id)));
}

/**
 * Reads these locks of the repository at `url`, and notes the bad ones in the reader. A lock that
 * restic cannot read stops all backups. An empty lock, as a power cut leaves it, is no damage:
 * restic ignores it.
 */
async function verifyLocks(
  reader: RepositoryReader,
  url: string,
  lockIds: readonly string[],
): Promise<void> {
  if (!url.startsWith("/")) return await verifyRemoteLocks(reader, lockIds);
  // `silentMounts` makes the work fail, and not hang, if the folder's file server does not answer.
  const filled = await silentMounts.during([url], reader.signal, () => nonEmpty(url, lockIds));
  await reader.verify("lock", filled);
}

/**
 * For a repository that is no local folder. restic does not tell a file's size, and has the same
 * error for an empty lock as for a changed one. So unreadable locks count as bad only if they
 * really stop restic.
 */
async function verifyRemoteLocks(
  reader: RepositoryReader,
  lockIds: readonly string[],
): Promise<void> {
  await reader.verify("lock", lockIds);
  const unreadable = [...reader.bad]
    .filter(([, file]) => file.Kind === "lock" && file.Flaw !== "missing");
  if (unreadable.length === 0) return;
  if (await reader.isStoppedByLock()) return;
  for (const [id] of unreadable) reader.bad.delete(id);
}

async function nonEmpty(folder: string, lockIds: readonly string[]): Promise<string[]> {
  const filled: string[] = [];
  for (const id of lockIds) {
    const info = await Deno.stat(`${folder}/locks/${id}`).catch(() => undefined);
    if (info?.size !== 0) filled.push(id);
  }
  return filled;
}
