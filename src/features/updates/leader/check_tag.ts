/** Asks a registry about one tag, one request at a time. */
import { factsOf, kindOf, messageOf } from "../../../base/errors.ts";
import { printableSentence } from "../../../base/printable.ts";
import { isDigest } from "../../../model/cluster_image.ts";
import { repositoryOf } from "../../../model/registry_login.ts";
import { configIn, manifestIn } from "../../../model/remote_image.ts";
import type { ImageConfig, RemoteRepository } from "../../../model/remote_image.ts";
import type { View } from "../../../model/view.ts";
import type { Finding } from "../core/checks.ts";
import { newerTags, versionIn } from "../core/versions.ts";
import { filterKey, platformsOf, tagOf } from "../core/watched.ts";
import type { TagFilter, Watched } from "../core/watched.ts";
import type { Content } from "../model/tag.ts";

const MAX_PLATFORMS = 32;
const PLATFORM = /^[\w.-]{1,32}\/[\w.-]{1,32}$/;
const MAX_REASON_CHARS = 300;
const REFUSALS: readonly string[] = ["unauthorized", "not-found"];

export interface Registries {
  /** `auth` is a service's X-Registry-Auth. Without it, the cluster's login is used. */
  open(image: string, auth: string | undefined, signal: AbortSignal): Promise<RemoteRepository>;
  /** The tags that pass the filter; undefined if a pattern is invalid or too slow. */
  match(tags: readonly string[], filter: TagFilter): Promise<readonly string[] | undefined>;
}

export interface Check {
  readonly view: View;
  readonly image: string;
  readonly users: readonly Watched[];
  /** The tags of the repository that was read last, which the next check may need again. */
  readonly lists: Map<string, readonly string[]>;
}

/** Tries a service's login and then the cluster's, as a pull does. Rejects only after an abort. */
export async function checkTag(
  registries: Registries,
  check: Check,
  signal: AbortSignal,
): Promise<Finding> {
  const finding: Finding = { contents: new Map(), versions: new Map() };
  const given = check.users
    .map(({ service }) => service.Spec.TaskTemplate?.ContainerSpec?.PullOptions?.RegistryAuth)
    .find(Boolean);
  const askWith = async (auth: string | undefined) =>
    await ask(await registries.open(check.image, auth, signal), registries, check, finding);
  try {
    await askWith(given).catch((error: unknown) => {
      if (given === undefined || !REFUSALS.includes(kindOf(error))) throw error;
      return askWith(undefined);
    });
  } catch (error) {
    signal.throwIfAborted();
    const { registry } = repositoryOf(check.image);
    const said = printableSentence(messageOf(error)).slice(0, MAX_REASON_CHARS).toWellFormed();
    const reason = kindOf(error) === "unauthorized"
      ? `${said}: store a login with fleet registry login ${registry}`
      : kindOf(error) === "not-found"
      ? `${registry} no longer has ${check.image}`
      : said;
    finding.failure = { reason, retryAfterMs: factsOf(error)?.retryAfterMs };
  }
  return finding;
}

async function ask(
  remote: RemoteRepository,
  { match }: Registries,
  check: Check,
  finding: Finding,
): Promise<void> {
  const { image, users, lists } = check;
  const { name } = repositoryOf(image);
  // If the publisher has removed the tag, newer versions matter even more.
  let missing: unknown;
  await readDigests(remote, check, finding).catch((error: unknown) => {
    if (kindOf(error) !== "not-found") throw error;
    missing = error;
  });
  for (const { filter } of users) {
    if (!filter || finding.versions.has(filterKey(filter))) continue;
    const tags = lists.get(name) ?? await remote.tags().catch((error: unknown) => {
      // Some registries keep no list of tags.
      if (missing || kindOf(error) !== "not-found") throw error;
      return [];
    });
    lists.clear();
    lists.set(name, tags);
    const passed = filterKey(filter) === "" ? tags : await match(tags, filter);
    finding.versions.set(
      filterKey(filter),
      passed ? newerTags(name, tagOf(image), passed) : "broken",
    );
  }
  if (missing) throw missing;
}

/** Reads an image only if the tag has moved, and then once. */
async function readDigests(
  remote: RemoteRepository,
  { view, image, users }: Check,
  finding: Finding,
): Promise<void> {
  const { digest: newest, isScarce } = await remote.head(tagOf(image));
  finding.newest = newest;
  const behind = users.filter(({ digest, wantsDigests }) => wantsDigests && digest !== newest);
  if (behind.length === 0) return;
  const known = view.get("tag", image)?.Digests ?? [];
  const unread = [...new Set([newest, ...behind.map(({ digest }) => digest)])]
    .filter((digest) => !known.some(({ Digest, Platforms }) => Digest === digest && Platforms));
  if (isScarce && unread.length > 0) return void (finding.isDeferred = true);
  const platforms = behind.flatMap(({ service }) => platformsOf(view, service));
  for (const digest of unread) {
    const content = await readContent(remote, image, digest, platforms).catch((error: unknown) => {
      if (kindOf(error) !== "not-found") throw error;
      return { Platforms: [] };
    });
    finding.contents.set(digest, content);
  }
}

async function readContent(
  remote: RemoteRepository,
  image: string,
  digest: string,
  used: readonly string[],
): Promise<Content> {
  const read = async (digest: string) => manifestIn((await remote.manifest(digest)).bytes);
  const top = await read(digest);
  const listed = top.manifests?.flatMap(({ digest, platform }) => platformIn(platform, digest))
    .slice(0, MAX_PLATFORMS);
  const part = listed?.find(({ Name }) => used.includes(Name));
  const { config } = part ? await read(part.Digest) : top;
  if (!config) return { Platforms: listed ?? [] };
  const settings = configIn(await remote.config(config.digest));
  return {
    Platforms: listed ?? platformIn(settings, digest),
    ...versionIn(repositoryOf(image).name, settings),
  };
}

/** Empty for an attestation, whose platform is unknown/unknown, and for texts unfit to be stored. */
function platformIn(
  { os = "", architecture = "" }: Pick<ImageConfig, "os" | "architecture"> = {},
  Digest: string,
): NonNullable<Content["Platforms"]> {
  const Name = `${os}/${architecture}`;
  return os !== "unknown" && PLATFORM.test(Name) && isDigest(Digest) ? [{ Name, Digest }] : [];
}
