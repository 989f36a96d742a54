/**
 * Finds losses in a series of backups or standby copies of the same data. Keep rules never remove
 * the last good backup before a loss, and lists point to it.
 */
import type { DataLoss } from "@/src/model/data/data_loss.ts";
import { timeMs } from "@/src/model/meta.ts";
import { isReplica, kinship } from "@/src/model/data/volume_backup.ts";
import {
  hasNewOrigin,
  hasShrunk,
  isDataBack,
  isWiped,
  lossBetween,
} from "@/src/features/volumes/content/compare_content.core.ts";
import type { Content } from "@/src/features/volumes/content/content.model.ts";

/** How many of the newest losses of each volume or folder count, beside its largest loss. */
const MAX_NEWEST_LOSSES = 2;

/** One volume or folder in one backup. */
export interface SavedData {
  /** The backup's id. */
  readonly id: string;
  readonly time: string;
  readonly name: string;
  /** The slots that used the data, such as `shop_db.1`. */
  readonly slots: readonly string[];
  readonly node?: string | undefined;
  /** Equal for a cluster and its ancestors. Other clusters' backups are never compared. */
  readonly cluster?: string | undefined;
  readonly isByHand?: boolean;
  /** Empty if the snapshot has no tag of its content. */
  readonly content: Content;
}

export interface Loss {
  readonly kind: DataLoss["Kind"];
  /** The last backup before the loss. */
  readonly good: SavedData;
  /** The backups that lack the data, oldest first. Never empty. */
  readonly lacking: readonly SavedData[];
  /** Set if this happens to the data again and again, as to an inbox. */
  readonly isUsual: boolean;
}

/** The backups of one replica's volume or folder, oldest first. */
type History = SavedData[];

/** Two neighbouring backups of a history, with a loss between them. */
interface Drop {
  readonly kind: DataLoss["Kind"];
  readonly good: SavedData;
  /** The content of the next backup. */
  readonly bad: Content;
  /** The position of `good` in the history. */
  readonly index: number;
}

/**
 * The losses in these backups. At most three count for each replica's volume or folder: the largest
 * and the two newest. So an inbox that is often emptied hides no loss of other data.
 */
export function lossesIn(saved: readonly SavedData[]): Loss[] {
  const byName = Map.groupBy(saved, ({ cluster, name }) => `${cluster} ${name}`);
  return [...byName.values()].flatMap(splitIntoHistories).flatMap(lossesInHistory);
}

/** Splits the backups of one name by their replicas, or by the nodes of a global service. */
function splitIntoHistories(saved: readonly SavedData[]): History[] {
  const histories: History[] = [];
  for (const backup of saved.toSorted((a, b) => timeMs(a.time) - timeMs(b.time))) {
    const history = historyContinuedBy(backup, histories);
    if (history) history.push(backup);
    else histories.push([backup]);
  }
  return histories;
}

/** The history whose newest backup is of the same data. Undefined if `backup` begins a new one. */
function historyContinuedBy(backup: SavedData, histories: readonly History[]): History | undefined {
  // The kinship is `same` if one replica has used both, and `sibling` for different replicas.
  const kinshipWith = (history: History) => kinship(history.at(-1)!.slots, backup.slots);
  const ofSameReplica = histories.find((history) => kinshipWith(history) === "same");
  if (ofSameReplica) return ofSameReplica;
  // The slots do not tell whether these histories are of the same data.
  const undecided = histories.filter((history) => kinshipWith(history) === "unknown");
  const onSameNode = undecided.find((history) => history.at(-1)!.node === backup.node);
  if (onSameNode) return onSameNode;
  // A replica's data with a known origin continues the only history, even from another node.
  if (histories.length !== 1 || !backup.content.origin) return undefined;
  return backup.slots.some(isReplica) ? undecided[0] : undefined;
}

function lossesInHistory(history: History): Loss[] {
  const drops = dropsIn(history);
  return largestAndNewest(drops).map((drop) => ({
    kind: drop.kind,
    good: drop.good,
    lacking: backupsLackingData(history, drop),
    isUsual: isUsual(drop, drops),
  }));
}

function dropsIn(history: History): Drop[] {
  return history.slice(1).flatMap(({ content: bad }, index) => {
    const good = history[index]!;
    const kind = lossBetween(good.content, bad);
    return kind ? [{ kind, good, bad, index }] : [];
  });
}

function largestAndNewest(drops: readonly Drop[]): Drop[] {
  // A backup of unknown size counts as the largest.
  const sizeBefore = (drop: Drop) => drop.good.content.bytes ?? Number.MAX_SAFE_INTEGER;
  const largest = drops.toSorted((a, b) => sizeBefore(a) - sizeBefore(b)).slice(-1);
  return [...new Set([...largest, ...drops.slice(-MAX_NEWEST_LOSSES)])];
}

/** The backups from the drop until the data is back. */
function backupsLackingData(history: History, drop: Drop): SavedData[] {
  const later = history.slice(drop.index + 1);
  // The first of them is the bad backup itself, which always lacks the data.
  const end = later.findIndex((backup, i) =>
    i > 0 && isDataBack(drop.good.content, drop.bad, backup.content)
  );
  return end < 0 ? later : later.slice(0, end);
}

/** Whether the same kind of drop has happened at another time too, as in an inbox. */
function isUsual(drop: Drop, drops: readonly Drop[]): boolean {
  if (hasNewOrigin(drop.good.content, drop.bad)) return false;
  return drops.some((other) => isRepetitionOf(drop, other));
}

function isRepetitionOf(drop: Drop, other: Drop): boolean {
  if (other === drop || other.kind !== drop.kind) return false;
  // The generation changes with every move and restore.
  if (other.bad.generation !== drop.bad.generation) return false;
  if (drop.kind !== "shrunk") return true;
  // Data that shrinks twice without growing in between has had one long accident.
  const isOtherEarlier = other.index < drop.index;
  const hadGrownBack = !hasShrunk(other.good.content, drop.good.content);
  return isOtherEarlier && hadGrownBack;
}

/** The ids that no keep rule removes. The first bad backup stays as the evidence of its loss. */
export function keptForLosses(losses: readonly Loss[]): Set<string> {
  return new Set(losses.flatMap(({ good, lacking }) => [good.id, lacking[0]!.id]));
}

/** For each backup's id, the losses in which it is the last good backup or lacks the data. */
export function lossesByBackup(losses: readonly Loss[]): ReadonlyMap<string, readonly Loss[]> {
  const byBackup = new Map<string, Loss[]>();
  for (const loss of losses) {
    const ids = new Set([loss.good, ...loss.lacking].map((backup) => backup.id));
    for (const id of ids) byBackup.set(id, [...byBackup.get(id) ?? [], loss]);
  }
  return byBackup;
}

/** The fields that lists show for the backup `id`, or only for its volume or folder `name`. */
export function lossFields(
  byBackup: ReadonlyMap<string, readonly Loss[]>,
  id: string,
  name?: string,
): { Lost?: DataLoss[]; LastGoodOf?: string[] } {
  const losses = (byBackup.get(id) ?? [])
    .filter((loss) => name === undefined || loss.good.name === name);
  const lost = losses
    .filter((loss) => loss.lacking.some((backup) => backup.id === id))
    .map(asDataLoss);
  const lastGoodOf = new Set(losses.flatMap(({ good }) => good.id === id ? [good.name] : []));
  return {
    ...(lost.length > 0 && { Lost: lost }),
    ...(lastGoodOf.size > 0 && { LastGoodOf: [...lastGoodOf] }),
  };
}

function asDataLoss(loss: Loss): DataLoss {
  // A backup that a person has started prints its losses, so that person knows of this one.
  const isKnownToPerson = loss.lacking.some((backup) => backup.isByHand);
  const isSlight = loss.kind === "shrunk" && !isWiped(loss.good.content, loss.lacking[0]!.content);
  return {
    Name: loss.good.name,
    Kind: loss.kind,
    Good: loss.good.id,
    GoodAt: withoutFractionOfSecond(loss.good.time),
    ...(loss.isUsual && { IsUsual: true }),
    ...(isSlight && { IsSlight: true }),
    ...(isKnownToPerson && { IsTold: true }),
  };
}

const withoutFractionOfSecond = (time: string): string => time.replace(/\.\d+/, "");
