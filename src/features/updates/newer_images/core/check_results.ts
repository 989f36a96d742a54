/**
 * Stores the beginning and the result of a check for newer images in the tag's row of the table
 * "tag".
 */
import type { Transaction } from "@/src/core/store/transaction.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Content, SeenDigest, Tag } from "../model/tag.ts";
import { filterKey, type Watched } from "./watched_services.ts";
import { DAY_MS, hasRoom } from "./tag_checks.ts";

/** The wait after a failure, or while few pulls remain. It is the window of Docker Hub's limit. */
const RETRY_MS = 6 * 3_600_000;
/** The least wait after status 429, "too many requests". Only a person's request comes sooner. */
const LIMITED_MS = 3_600_000;
/** The number of digests that a tag's row keeps, besides those that services run. */
const MAX_DIGESTS = 30;
/** The number of build dates that a tag's row keeps. */
const MAX_DATES = 50;

/** The result of a check. After a failure, it has what was learned until then. */
export interface CheckResult {
  /** The digest that the tag names now. */
  newest?: string;
  /** The platforms and the version of each image that was read, by its digest. */
  readonly contents: Map<string, Content>;
  /**
   * The newer tags for each of the services' filters of tags, by `filterKey`. The value is `broken`
   * if a pattern of the filter is invalid or too slow.
   */
  readonly versions: Map<string, readonly { Tag: string; IsMajor: boolean }[] | "broken">;
  /** An image was not read, to leave the registry's remaining pulls to deployments. */
  isDeferred?: boolean;
  /** The build dates that the choice of `versions` has used, by tag or digest; 0 if unknown. */
  readonly builtMs?: Map<string, number>;
  /** Set for a "short" check, which asks only for the tag's digest and not for newer tags. */
  readonly isShort?: boolean;
  failure?: {
    readonly reason: string;
    readonly retryAfterMs?: number | undefined;
    /** The tag's digest was checked, and only the search for newer versions has failed. */
    readonly onlyVersions?: boolean;
  };
}

/**
 * Counts a try before the registry is asked; a result resets `Tries`. It also clears a person's
 * request (`Wanted`, `OnlyDigest`), so that a request from now on gets a check of its own.
 */
export function beginCheck(tx: Transaction, image: string): void {
  if (!hasRoom(tx, image)) return;
  const { Wanted: _, OnlyDigest: __, ...tag } = ensureTag(tx, image);
  tx.update("tag", { ...tag, Tries: (tag.Tries ?? 0) + 1 });
}

/** Stores a check of `image`. `users` are its services at the beginning of the check. */
export function storeResult(
  tx: Transaction,
  image: string,
  users: readonly Watched[],
  result: CheckResult,
): void {
  if (!hasRoom(tx, image)) return;
  const stored = tx.get("tag", image);
  const { failure, newest } = result;
  const now = timeText(tx.nowMs);
  const filters = new Set(users.flatMap(({ filter }) => filter ? [filterKey(filter)] : []));
  const hasSkippedVersions = result.isShort === true && filters.size > 0;
  const { DueAt, Failure } = stored && hasSkippedVersions
    ? outcomeOfShortCheck(stored, result, tx.nowMs)
    : outcomeOf(stored, result, tx.nowMs);
  const dates = datesAfter(stored, result);
  const fields = {
    ID: image,
    Digests: digestsAfter(stored, users, result, now),
    ...(newest && { Newest: newest, CheckedAt: now }),
    Versions: [...filters].sort().map((filter) => versionsAfter(stored, filter, result, now)),
    ...(dates.length > 0 && { BuiltMs: Object.fromEntries(dates) }),
    DueAt,
    ...(Failure && { Failure }),
    ...(failure?.retryAfterMs && { PausedUntil: timeText(tx.nowMs + failure.retryAfterMs) }),
  };
  if (!stored) {
    tx.create("tag", fields);
    return;
  }
  const { Tries: _tries, Failure: _failure, PausedUntil: _paused, ...kept } = stored;
  tx.update("tag", { ...kept, ...fields });
}

export function ensureTag(tx: Transaction, ID: string): Tag {
  if (!tx.get("tag", ID)) {
    tx.create("tag", { ID, Digests: [], Versions: [], DueAt: timeText(tx.nowMs) });
  }
  return tx.get("tag", ID)!;
}

/** When the tag's next check is due, and the failure that its row shows until then. */
interface Outcome {
  readonly DueAt: string;
  readonly Failure: Tag["Failure"];
}

function outcomeOf(stored: Tag | undefined, result: CheckResult, nowMs: number): Outcome {
  return {
    DueAt: timeText(nowMs + msUntilNextCheck(result)),
    Failure: failureAfter(stored, result, timeText(nowMs)),
  };
}

/** A short check has not searched for newer tags, so that search keeps its time and its failure. */
function outcomeOfShortCheck(stored: Tag, result: CheckResult, nowMs: number): Outcome {
  const { DueAt, Failure } = outcomeOf(stored, result, nowMs);
  const failedSearch = stored.Failure?.OnlyVersions ? stored.Failure : undefined;
  return { DueAt: stored.DueAt < DueAt ? stored.DueAt : DueAt, Failure: Failure ?? failedSearch };
}

function msUntilNextCheck({ failure, isDeferred }: CheckResult): number {
  if (failure?.retryAfterMs) return Math.max(failure.retryAfterMs, LIMITED_MS);
  return failure || isDeferred ? RETRY_MS : DAY_MS;
}

function failureAfter(
  stored: Tag | undefined,
  { failure }: CheckResult,
  now: string,
): Tag["Failure"] {
  if (!failure) return undefined;
  return {
    Reason: failure.reason,
    Since: stored?.Failure?.Since ?? now,
    ...(failure.onlyVersions && { OnlyVersions: true }),
  };
}

/** The build dates to store. A failed check has not used all dates, so the earlier ones stay. */
function datesAfter(stored: Tag | undefined, result: CheckResult): [string, number][] {
  const earlier = result.failure ? Object.entries(stored?.BuiltMs ?? {}) : [];
  return [...earlier, ...(result.builtMs ?? [])].slice(-MAX_DATES);
}

/** The newer tags for one filter. Each tag keeps the time at which fleet first saw it. */
function versionsAfter(
  stored: Tag | undefined,
  Filter: string,
  result: CheckResult,
  now: string,
): Tag["Versions"][number] {
  const found = result.versions.get(Filter);
  if (found === "broken") return { Filter, IsBroken: true, Tags: [] };
  const earlier = stored?.Versions ?? [];
  if (!found) return earlier.find((entry) => entry.Filter === Filter) ?? { Filter, Tags: [] };
  const earlierTags = earlier.flatMap((entry) => entry.Tags);
  const seenAt = (name: string) => earlierTags.find(({ Tag }) => Tag === name)?.SeenAt ?? now;
  return { Filter, Tags: found.map((version) => ({ ...version, SeenAt: seenAt(version.Tag) })) };
}

/**
 * The digests to store: those that services run, the newest one, and the latest others. The others
 * lose their lists of platforms, which nothing needs any more.
 */
function digestsAfter(
  stored: Tag | undefined,
  users: readonly Watched[],
  result: CheckResult,
  now: string,
): SeenDigest[] {
  const newest = result.newest ?? stored?.Newest;
  const needed = new Set(users.map(({ digest }) => digest));
  if (newest) needed.add(newest);
  const byDigest = new Map(stored?.Digests.map((seen) => [seen.Digest, seen]));
  for (const Digest of needed) {
    const firstSeen = { Digest, SeenAt: now, ...(Digest === newest && { WasNewest: true }) };
    // A stored entry overrides `firstSeen`, and what this check has read overrides both.
    byDigest.set(Digest, {
      ...firstSeen,
      ...byDigest.get(Digest),
      ...result.contents.get(Digest),
    });
  }
  const firstRecentIndex = byDigest.size - MAX_DIGESTS;
  return [...byDigest.values()]
    .filter(({ Digest }, index) => needed.has(Digest) || index >= firstRecentIndex)
    .map((seen) => seen.Platforms && needed.has(seen.Digest) ? seen : withoutPlatforms(seen));
}

function withoutPlatforms({ Platforms: _, ...seen }: SeenDigest): SeenDigest {
  return seen;
}
