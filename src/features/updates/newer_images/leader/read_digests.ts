/**
 * Asks a registry which image a tag names now. Registries such as Docker Hub limit pulls, and
 * reading an image's manifest counts as a pull. So each image is read once, and none while the
 * remaining pulls are "scarce".
 */
import { kindOf } from "@/src/base/errors.ts";
import { repositoryOf } from "@/src/model/images/registry_login.ts";
import type { RemoteRepository } from "@/src/model/images/remote_image.ts";
import type { CheckResult } from "../core/check_results.ts";
import { versionIn } from "../core/image_facts.ts";
import { platformsOf, tagOf } from "../core/watched_services.ts";
import type { Check } from "./check_input.ts";
import { ifGone, readImage } from "./read_image.ts";

/** Like {@link readDigests}, but returns the error as `notFound` if the registry lacks the tag. */
export async function readDigestsIfTagExists(
  remote: RemoteRepository,
  check: Check,
  result: CheckResult,
): Promise<{ isScarce: boolean; notFound?: unknown }> {
  try {
    return { isScarce: await readDigests(remote, check, result) };
  } catch (error) {
    if (kindOf(error) !== "not-found") throw error;
    return { isScarce: false, notFound: error };
  }
}

/**
 * Adds to `result` the digest that the tag has now. If a service runs another one, it also adds the
 * platforms and versions of both images, unless an earlier check has read them.
 * @returns whether the registry has few pulls left
 */
async function readDigests(
  remote: RemoteRepository,
  { view, image, users }: Check,
  result: CheckResult,
): Promise<boolean> {
  const { digest: newest, isScarce } = await remote.head(tagOf(image));
  result.newest = newest;
  const behind = users.filter(({ digest, wantsDigests }) => wantsDigests && digest !== newest);
  if (behind.length === 0) return isScarce;
  const known = view.get("tag", image)?.Digests ?? [];
  // A stored digest has `Platforms` once its image was read.
  const unread = [...new Set([newest, ...behind.map(({ digest }) => digest)])]
    .filter((digest) => !known.some(({ Digest, Platforms }) => Digest === digest && Platforms));
  if (isScarce && unread.length > 0) {
    result.isDeferred = true;
    return true;
  }
  const platforms = behind.flatMap(({ service }) => platformsOf(view, service));
  for (const digest of unread) {
    const content = await readImage(remote, digest, platforms).catch(ifGone);
    const version = content?.settings && versionIn(repositoryOf(image).name, content.settings);
    result.contents.set(digest, { Platforms: content?.Platforms ?? [], ...version });
  }
  return isScarce;
}
