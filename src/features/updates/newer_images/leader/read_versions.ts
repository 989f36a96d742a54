/**
 * Asks a registry for the tags of newer versions of an image. Learning a tag's build date costs a
 * pull, so no date is fetched while the registry has few pulls left.
 */
import { FleetError, kindOf } from "@/src/base/errors.ts";
import { isDigest } from "@/src/model/images/cluster_image.ts";
import { repositoryOf } from "@/src/model/images/registry_login.ts";
import type { RemoteRepository } from "@/src/model/images/remote_image.ts";
import type { CheckResult } from "../core/check_results.ts";
import { builtMs, isLeftOver } from "../core/image_facts.ts";
import { candidates, isVersion } from "../core/newer_versions.ts";
import { filterKey, platformsOf, tagOf } from "../core/watched_services.ts";
import type { Check, Registries } from "./check_input.ts";
import { ifGone, readImage } from "./read_image.ts";

/** The open repository in the registry, and whether the registry has few pulls left. */
export interface Source extends Pick<Registries, "match"> {
  readonly remote: RemoteRepository;
  readonly isScarce: boolean;
}

/** Adds to `result` the best newer minor and major tag, for each filter of the services. */
export async function readVersions(
  source: Source,
  check: Check,
  result: CheckResult,
): Promise<void> {
  const { image, users, lists } = check;
  const { name } = repositoryOf(image);
  const dateOf = (reference: string) => readDate(source, check, result, reference);
  for (const { filter, digest } of users) {
    if (!filter || result.versions.has(filterKey(filter))) continue;
    // Some registries keep no list of tags.
    const tags = lists.get(name) ?? await source.remote.tags(isVersion).catch(ifGone) ?? [];
    // The cache keeps only one repository's list, because a list can be very long.
    lists.clear();
    lists.set(name, tags);
    const passesAllTags = filterKey(filter) === "";
    // Undefined if a pattern of the filter is invalid or too slow.
    const matching = passesAllTags ? tags : await source.match(tags, filter);
    const newer: { Tag: string; IsMajor: boolean }[] = [];
    for (const [step, best] of Object.entries(candidates(name, tagOf(image), matching ?? []))) {
      const Tag = await firstRecentTag(best, digest, dateOf);
      if (Tag !== undefined) newer.push({ Tag, IsMajor: step === "major" });
    }
    result.versions.set(filterKey(filter), matching ? newer : "broken");
  }
}

/** The first tag that is not left over from an earlier numbering, judged by its build date. */
async function firstRecentTag(
  tags: readonly string[],
  runningDigest: string,
  dateOf: (reference: string) => Promise<number>,
): Promise<string | undefined> {
  for (const tag of tags) {
    const runningMs = await dateOf(runningDigest);
    if (runningMs > 0 && isLeftOver(await dateOf(tag), runningMs)) continue;
    return tag;
  }
  return undefined;
}

/** When the image of a tag or a digest was built, or 0 if unknown. Each date is fetched once. */
async function readDate(
  source: Source,
  check: Check,
  result: CheckResult,
  reference: string,
): Promise<number> {
  const knownMs = result.builtMs?.get(reference) ??
    check.view.get("tag", check.image)?.BuiltMs?.[reference];
  const ms = knownMs ?? await fetchDate(source, check, reference);
  result.builtMs?.set(reference, ms);
  return ms;
}

async function fetchDate(
  { remote, isScarce }: Source,
  { view, users }: Check,
  reference: string,
): Promise<number> {
  if (isScarce) {
    throw new FleetError(
      "unavailable",
      "to save pulls, fleet has not looked at its newer versions yet",
    );
  }
  const digest = isDigest(reference)
    ? reference
    : (await remote.head(reference).catch(ifGone))?.digest;
  if (!digest) return 0;
  // Any platform tells the date, and old images often have only linux/amd64.
  const platforms = ["linux/amd64", ...users.flatMap(({ service }) => platformsOf(view, service))];
  const image = await readImage(remote, digest, platforms)
    .catch((error) => kindOf(error) === "invalid" ? undefined : ifGone(error));
  return builtMs(image?.settings ?? {});
}
