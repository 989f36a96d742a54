/**
 * Decides when the leader checks each image tag for newer images. A tag is checked daily, sooner
 * after a failure, and at once if it is new or a person asks.
 */
import { timeMs } from "@/src/model/meta.ts";
import { registryOf } from "@/src/model/images/registry_login.ts";
import type { View } from "@/src/model/view.ts";
import type { Tag } from "../model/tag.ts";
import { filterKey, type Watched, watchedTags } from "./watched_services.ts";

export const DAY_MS = 86_400_000;
/** A tag without services stays this long, so that `down` and `up` keep its dates. */
const UNUSED_MS = 30 * DAY_MS;
export const MAX_TAGS = 1_000;
/** After this many checks without a result, fleet assumes that the check crashes the leader. */
export const MAX_TRIES = 3;

/**
 * Whether a time has yet to come. No wait is longer than a day, so a time far ahead means that the
 * clock was set back, and it counts as passed.
 */
const isAhead = (time: string | undefined, nowMs: number): boolean =>
  timeMs(time) > nowMs && timeMs(time) <= nowMs + 2 * DAY_MS;

/** The end of the pause of each registry that has asked for one. */
export function pauses(view: View, nowMs: number): Map<string, string> {
  const paused = [...view.all("tag")].filter(({ PausedUntil }) => isAhead(PausedUntil, nowMs));
  return new Map(paused.map(({ ID, PausedUntil }) => [registryOf(ID), PausedUntil!]));
}

/** Whether the table has a row for this image, or room for a new row. */
export const hasRoom = (view: View, image: string): boolean =>
  view.get("tag", image) !== undefined || view.count("tag") < MAX_TAGS;

/**
 * Whether the tag needs a check before it is due. That is so if a person has asked for one, if one
 * has not finished, or if no check has covered this service's digest and filter yet.
 */
export function isPending(tag: Tag | undefined, { digest, filter }: Watched): boolean {
  if (!tag) return true;
  const wasRequested = tag.Wanted === true;
  const isUnfinished = tag.Tries !== undefined;
  if (wasRequested || isUnfinished) return true;
  const isDigestKnown = tag.Digests.some(({ Digest }) => Digest === digest);
  return !isDigestKnown || lacksVersions(tag, filter);
}

const lacksVersions = ({ Versions }: Tag, filter: Watched["filter"]): boolean =>
  filter !== undefined && !Versions.some(({ Filter }) => Filter === filterKey(filter));

/**
 * Whether the check may be "short": it asks only for the tag's digest, and leaves out the list of
 * tags, which can have hundreds of pages.
 */
export function isShortCheck(
  tag: Tag | undefined,
  users: readonly Watched[],
  nowMs: number,
): boolean {
  // `OnlyDigest` marks a request for which a short check will do.
  if (!tag?.OnlyDigest) return false;
  const isFullCheckDue = !isAhead(tag.DueAt, nowMs);
  const wasInterrupted = tag.Tries !== undefined;
  const hasDigestFailed = tag.Failure && !tag.Failure.OnlyVersions;
  if (isFullCheckDue || wasInterrupted || hasDigestFailed) return false;
  return !users.some(({ filter }) => lacksVersions(tag, filter));
}

/** The images to check now, with their services, sorted by name. */
export function dueTags(view: View, nowMs: number): [string, Watched[]][] {
  const paused = pauses(view, nowMs);
  const canCheck = (image: string): boolean =>
    hasRoom(view, image) && !paused.has(registryOf(image));
  return [...watchedTags(view)]
    .filter(([image, users]) => canCheck(image) && needsCheck(view.get("tag", image), users, nowMs))
    .sort(([a], [b]) => a < b ? -1 : 1);
}

function needsCheck(tag: Tag | undefined, users: readonly Watched[], nowMs: number): boolean {
  const isDue = !isAhead(tag?.DueAt, nowMs);
  return isDue || users.some((user) => isPending(tag, user));
}

/** The ids of the tags that no service has used for long, or that take the room of used ones. */
export function unusedTags(view: View, nowMs: number): string[] {
  if (view.count("tag") === 0) return [];
  const used = watchedTags(view);
  const isFull = view.count("tag") >= MAX_TAGS;
  // Only a check moves `DueAt`, and a tag without services is not checked.
  const isLongUnused = (tag: Tag): boolean => timeMs(tag.DueAt) + UNUSED_MS < nowMs;
  return [...view.all("tag")]
    .filter((tag) => !used.has(tag.ID) && (isFull || isLongUnused(tag)))
    .map((tag) => tag.ID)
    .sort();
}
