/**
 * Checks one image tag at its registry, one request at a time: which digest the tag has now, and
 * which tags of newer versions exist. `isScarce` means that the registry allows only a few more
 * pulls.
 */
import { factsOf, kindOf, messageOf } from "@/src/base/errors.ts";
import { printableSentence } from "@/src/base/printable.ts";
import { repositoryOf } from "@/src/model/images/registry_login.ts";
import type { CheckResult } from "../core/check_results.ts";
import type { Check, Registries } from "./check_input.ts";
import { readVersions, type Source } from "./read_versions.ts";
import type { RemoteRepository } from "@/src/model/images/remote_image.ts";
import { versionIn } from "../core/image_facts.ts";
import { platformsOf, tagOf } from "../core/watched_services.ts";
import { ifGone, readImage } from "./read_image.ts";

const MAX_REASON_CHARS = 300;
/** The errors with which a registry may refuse a login. */
const REFUSALS: readonly string[] = ["unauthorized", "not-found"];

/** What stays the same if a check is tried again with another login. */
interface Inquiry {
  readonly registries: Registries;
  readonly check: Check;
  /** Collects what the registry has answered, also in an attempt that fails later. */
  readonly result: CheckResult;
  readonly signal: AbortSignal;
}

interface FailedAttempt {
  readonly error: unknown;
  /** Whether the tag's digest was checked, and only the search for newer tags has failed. */
  readonly onlyVersions: boolean;
}

/** Asks the registry, and returns its answers and any failure. Rejects only after an abort. */
export async function checkTag(
  registries: Registries,
  check: Check,
  signal: AbortSignal,
): Promise<CheckResult> {
  const result: CheckResult = {
    contents: new Map(),
    versions: new Map(),
    builtMs: new Map(),
    isShort: check.isShort,
  };
  const failed = await askWithEachLogin({ registries, check, result, signal });
  if (!failed) return result;
  signal.throwIfAborted();
  result.failure = {
    reason: failureReason(check.image, failed.error),
    retryAfterMs: factsOf(failed.error)?.retryAfterMs,
    onlyVersions: failed.onlyVersions,
  };
  return result;
}

/** Tries a service's login and then the cluster's, as a pull does. Undefined means success. */
async function askWithEachLogin(inquiry: Inquiry): Promise<FailedAttempt | undefined> {
  const serviceAuth = inquiry.check.users
    .map(({ service }) => service.Spec.TaskTemplate?.ContainerSpec?.PullOptions?.RegistryAuth)
    .find(Boolean);
  if (serviceAuth === undefined) return await askWith(inquiry);
  const failed = await askWith(inquiry, serviceAuth);
  const isRefused = failed !== undefined && REFUSALS.includes(kindOf(failed.error));
  return isRefused ? await askWith(inquiry) : failed;
}

/**
 * One attempt: reads the tag's digest, and then looks for newer versions. Undefined means success.
 * @param auth a service's login. Without it, the cluster's login is used.
 */
async function askWith(inquiry: Inquiry, auth?: string): Promise<FailedAttempt | undefined> {
  const { registries, check, result, signal } = inquiry;
  try {
    const remote = await registries.open(check.image, auth, signal);
    const { isScarce, notFound } = await readDigestsIfTagExists(remote, check, result);
    // If the publisher has removed the tag, newer versions matter even more, so the search goes on.
    const search = await searchVersions({ remote, isScarce, match: registries.match }, inquiry);
    if (search !== "done") return { error: search.error, onlyVersions: !notFound };
    if (notFound) return { error: notFound, onlyVersions: false };
    return undefined;
  } catch (error) {
    return { error, onlyVersions: false };
  }
}

/** Like {@link readVersions}, but returns its error. A short check has nothing to search. */
async function searchVersions(
  source: Source,
  { check, result }: Inquiry,
): Promise<"done" | { error: unknown }> {
  if (check.isShort) return "done";
  try {
    await readVersions(source, check, result);
    return "done";
  } catch (error) {
    return { error };
  }
}

function failureReason(image: string, error: unknown): string {
  const { registry } = repositoryOf(image);
  if (kindOf(error) === "not-found") return `${registry} no longer has ${image}`;
  const message = printableSentence(messageOf(error)).slice(0, MAX_REASON_CHARS).toWellFormed();
  if (kindOf(error) !== "unauthorized") return message;
  return `${message}: store a login with fleet registry login ${registry}`;
}

/** Like {@link readDigests}, but returns the error as `notFound` if the registry lacks the tag. */
async function readDigestsIfTagExists(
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
 * Asks a registry which image a tag names now. Registries such as Docker Hub limit pulls, and
 * reading an image's manifest counts as a pull. So each image is read once, and none while the
 * remaining pulls are "scarce". Adds to `result` the digest that the tag has now. If a service runs
 * another one, it also adds the platforms and versions of both images, unless an earlier check has
 * read them.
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
