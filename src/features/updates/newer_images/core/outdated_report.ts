/**
 * Builds the report of `fleet stack outdated`: for each service, the newer images and versions. It
 * compares what the services run with the stored results of the checks (the table "tag"), and asks
 * no registry.
 */
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { registryOf } from "@/src/model/images/registry_login.ts";
import { minuteText } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import { triedImages } from "@/src/features/stacks/versions/model/rollback_parts.ts";
import type { ServiceUpdates, Update } from "../model/outdated.ts";
import type { SeenDigest, Tag } from "../model/tag.ts";
import { hasRoom, isPending, MAX_TAGS, pauses } from "./tag_checks.ts";
import { stepBetween } from "./major_versions.ts";
import {
  filterKey,
  outsideImages,
  platformsOf,
  tagOf,
  type Watched,
  watchedTags,
} from "./watched_services.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";

const UNREADABLE_TAG =
  "its tag is no version that fleet can compare, so newer versions are not checked";
const BROKEN_FILTER = "a pattern of tags in its labels for Diun or WUD is invalid or too slow";

/** Every service with an image from outside the cluster, sorted by name. */
export function listUpdates(view: View, nowMs: number): ServiceUpdates[] {
  const facts = { paused: pauses(view, nowMs), tried: triedImages(view) };
  return outsideImages(view)
    .map((watched) => entryOf(view, watched, facts))
    .sort((a, b) => a.Service < b.Service ? -1 : 1);
}

/** What is read once for the whole report. */
interface ClusterFacts {
  /** The registries that have had too many requests, each with the end of its pause. */
  readonly paused: ReadonlyMap<string, string>;
  /** The images that each service has run before, by its name. */
  readonly tried: ReturnType<typeof triedImages>;
}

function entryOf(view: View, watched: Watched, facts: ClusterFacts): ServiceUpdates {
  const { service, image, skipped, filter } = watched;
  const names = {
    ID: service.ID,
    Service: service.Spec.Name ?? "",
    Stack: service.Spec.Labels?.[STACK_LABEL] ?? "",
    Image: image,
  };
  if (skipped) return { ...names, Updates: [], Skipped: skipped };

  const tag = view.get("tag", image);
  const moved = tag && movedTag(view, tag, watched);
  // Labels can filter the tags that count for a service, so the newer tags are stored per filter.
  const versions = tag?.Versions.find(({ Filter }) => filter && Filter === filterKey(filter));
  const updates = [...(moved?.update ? [moved.update] : []), ...versionTags(image, versions)];

  const awaitsCheck = isPending(tag, watched);
  const obstacle = whyNoCheck(view, image, facts);
  // An obstacle is reported only if a check waits for it, or if this tag's check caused the pause.
  const isBlocked = obstacle && (awaitsCheck || tag?.PausedUntil);
  const lastProblem = tag?.Failure?.Reason ?? whyIncomplete(watched, versions, moved?.problem);
  const Problem = isBlocked ? obstacle : lastProblem;
  // With `OnlyVersions`, the digest is known, and only the search for newer tags has failed.
  const hasDigestFailed = tag?.Failure && !tag.Failure.OnlyVersions;
  return {
    ...names,
    Updates: updates.map((update) => markIfUndone(update, names.Service, facts)),
    ...(tag?.CheckedAt && { CheckedAt: tag.CheckedAt }),
    ...(awaitsCheck && !obstacle && { Pending: true }),
    ...((awaitsCheck || hasDigestFailed) && { Unchecked: true }),
    ...(Problem && { Problem }),
  };
}

/** Why the image cannot be checked now. */
function whyNoCheck(view: View, image: string, facts: ClusterFacts): string | undefined {
  if (!hasRoom(view, image)) return `fleet checks at most ${MAX_TAGS} tags`;
  const registry = registryOf(image);
  const until = facts.paused.get(registry);
  return until && `${registry} has had too many requests: fleet waits until ${minuteText(until)}`;
}

/** Why a check that has not failed still leaves a question open. */
function whyIncomplete(
  watched: Watched,
  versions: Tag["Versions"][number] | undefined,
  digestProblem: string | undefined,
): string | undefined {
  if (versions?.IsBroken) return BROKEN_FILTER;
  return digestProblem ?? (watched.isUnreadable ? UNREADABLE_TAG : undefined);
}

/** Marks an update whose image the service has tried before, in a safe update that was undone. */
function markIfUndone(update: Update, serviceName: string, facts: ClusterFacts): Update {
  const lastTry = facts.tried.get(serviceName)?.find(({ Image }) =>
    update.Digest ? Image.endsWith(`@${update.Digest}`) : withoutDigest(Image) === update.Image
  );
  return lastTry?.Undone ? { ...update, Undone: true } : update;
}

function versionTags(image: string, found: Tag["Versions"][number] | undefined): Update[] {
  return (found?.Tags ?? []).map(({ Tag, IsMajor, SeenAt }) => ({
    Kind: "tag",
    Image: image.slice(0, -tagOf(image).length) + Tag,
    Step: IsMajor ? "major" : "minor",
    SeenAt,
  }));
}

/**
 * The update for a service whose tag now names another image than the one that it runs. The result
 * is empty if there is none. A `problem` alone says why the new image cannot be used, and a
 * `problem` beside an `update` says what is still unknown about it.
 */
export function movedTag(
  view: View,
  tag: Tag,
  { service, image, digest, wantsDigests }: Watched,
): { update?: Update; problem?: string } {
  const running = tag.Digests.find(({ Digest }) => Digest === digest);
  const newest = tag.Digests.find(({ Digest }) => Digest === tag.Newest);
  if (!wantsDigests || !running || !newest || running === newest) return {};
  // An image that was deployed after the registry's last answer may be newer than that answer.
  if (running.SeenAt > (tag.CheckedAt ?? "")) return {};

  if (running.Platforms?.length && newest.Platforms?.length) {
    const used = platformsOf(view, service).filter((name) => manifestsOf(running, name).length > 0);
    const lost = used.find((platform) => manifestsOf(newest, platform).length === 0);
    if (lost) return { problem: `the newest ${image} has no variant for ${lost}` };
    // A tag also moves when only the image of another platform was rebuilt.
    const isUnchanged = (platform: string) =>
      manifestsOf(running, platform).every((manifest) =>
        manifestsOf(newest, platform).includes(manifest)
      );
    if (used.length > 0 && used.every(isUnchanged)) return {};
  }

  const update: Update = {
    Kind: "digest",
    Image: image,
    Digest: newest.Digest,
    Step: stepBetween(running, newest),
    SeenAt: newest.SeenAt,
    ...(running.Version && newest.Version && { From: running.Version, To: newest.Version }),
  };
  // A digest gets its `Platforms` and its version only once its image was read, which costs a pull.
  const areBothRead = running.Platforms && newest.Platforms;
  if (areBothRead) return { update };
  return {
    update,
    problem: "to save pulls, fleet has not looked yet whether the new image is a major step",
  };
}

/** The digests of an image's manifests for one platform. */
const manifestsOf = ({ Platforms = [] }: SeenDigest, platform: string): string[] =>
  Platforms.filter(({ Name }) => Name === platform).map(({ Digest }) => Digest);

/** The images whose tags have moved on, by the ids of their services. */
export function newerImages(view: View): [string, string][] {
  return [...watchedTags(view)].flatMap(([image, users]) => {
    const tag = view.get("tag", image);
    return users.filter((user) => tag && movedTag(view, tag, user).update)
      .map(({ service }): [string, string] => [service.ID, image]);
  });
}
