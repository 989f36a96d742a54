import { timeMs } from "@/src/model/meta.ts";
import { repositoryOf } from "@/src/model/images/registry_login.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { digestIn, withoutDigest } from "@/src/model/images/image_digest.ts";

/** An image, as the engine's API lists it. */
export interface EngineImage {
  readonly Id: string;
  readonly RepoTags?: readonly string[] | null;
  readonly RepoDigests?: readonly string[] | null;
}

export interface CleanupFacts {
  /** Ids of all images that containers use. */
  readonly used: ReadonlySet<string>;
  /** The images of all services, as their specs name them. */
  readonly needed: readonly string[];
  /** When fleet last pulled or built an image, by its name and by its id. */
  readonly pulled: ReadonlyMap<string, number>;
  /** When each image name was last pulled on this engine, including pulls by users. */
  readonly allPulls: ReadonlyMap<string, number>;
  readonly nowMs: number;
}

const KEEP_MS = 24 * 3_600_000;
const EVENT_DELAY_MS = 5_000;

/** Expands an image name to its full form: `nginx` becomes `docker.io/library/nginx:latest`. */
export function fullName(image: string): string {
  const whole = taggedImage(image);
  const { registry, name } = repositoryOf(whole);
  return `${registry}/${name}${whole.slice(whole.lastIndexOf(whole.includes("@") ? "@" : ":"))}`;
}

/**
 * Returns a test for names that a person has pulled after fleet's last pull, or that only a person
 * has pulled. The engine's event of fleet's own pull arrives within {@link EVENT_DELAY_MS}.
 */
export function pulledByPerson(
  { pulled, allPulls }: Pick<CleanupFacts, "pulled" | "allPulls">,
): (name: string) => boolean {
  const [own, all] = [byFullName(pulled), byFullName(allPulls)];
  return (name) =>
    (all.get(fullName(name)) ?? -Infinity) >
      (own.get(fullName(name)) ?? -Infinity) + EVENT_DELAY_MS;
}

const byFullName = (times: ReadonlyMap<string, number>): Map<string, number> =>
  new Map([...times].map(([name, ms]) => [fullName(name), ms]));

/**
 * Finds the images that can be deleted from an engine, least recently pulled first. An image
 * qualifies if all of these hold:
 * - fleet pulled or built it more than a day ago. Only its id or digest proves that, because a
 *   person can give a tag to another image.
 * - All its tags come from fleet, and no person has pulled it.
 * - No container or service uses it.
 */
export function dispensable(images: readonly EngineImage[], facts: CleanupFacts): EngineImage[] {
  const { used, needed, pulled, nowMs } = facts;
  const tags = new Set(needed.map((image) => fullName(withoutDigest(image))));
  const digests = new Set(needed.flatMap((image) => digestIn(image) ?? []));
  const pulls = byFullName(pulled);
  const isOfPerson = pulledByPerson(facts);
  const found: { image: EngineImage; ms: number }[] = [];
  for (const image of images) {
    const names = [...image.RepoTags ?? [], ...image.RepoDigests ?? []]
      .filter((name) => !name.startsWith("<none>"));
    const exact = names.filter((name) => name.includes("@"));
    const own = names.filter((name) => !name.includes("@")).map(fullName);
    const times = [image.Id, ...exact].flatMap((name) => pulls.get(fullName(name)) ?? []);
    const ms = Math.max(0, ...times);
    // In containerd's store the id is the digest, and an earlier build has no other name.
    const isFree = !used.has(image.Id) && times.length > 0 && nowMs - ms > KEEP_MS &&
      !names.some(isOfPerson) && own.every((tag) => pulls.has(tag) && !tags.has(tag)) &&
      ![image.Id, ...exact].some((name) => digests.has(digestIn(name) ?? name));
    if (isFree) found.push({ image, ms });
  }
  return found.sort((a, b) => a.ms - b.ms || (a.image.Id < b.image.Id ? -1 : 1))
    .map(({ image }) => image);
}

/** A record of the build cache, as the engine's API lists it. */
export interface CacheRecord {
  readonly ID: string;
  readonly InUse: boolean;
  readonly CreatedAt: string;
  readonly LastUsedAt?: string | null;
}

/** When one of fleet's builds began and ended, in milliseconds since 1970. */
export type BuildTime = readonly [fromMs: number, toMs: number];

/**
 * The ids of the records that a build of fleet made and last used, more than a day ago; the newest
 * first. Records have no labels, so only their times tell them from those of a person's builds.
 */
export function dispensableCache(
  records: readonly CacheRecord[],
  builds: readonly BuildTime[],
  nowMs: number,
): string[] {
  const old = builds.filter(([, toMs]) => nowMs - toMs > KEEP_MS);
  const isOwn = (time: string) =>
    old.some(([fromMs, toMs]) => fromMs <= timeMs(time) && timeMs(time) <= toMs);
  return records
    .filter(({ InUse, CreatedAt, LastUsedAt }) =>
      !InUse && isOwn(CreatedAt) && isOwn(LastUsedAt ?? CreatedAt)
    )
    .sort((a, b) => timeMs(b.CreatedAt) - timeMs(a.CreatedAt)).map(({ ID }) => ID);
}
