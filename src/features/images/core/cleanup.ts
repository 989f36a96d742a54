import { repositoryOf } from "../../../model/registry_login.ts";
import { taggedImage } from "../../../model/tagged_image.ts";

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
  /** Maps each image name that the node has pulled for a task to the time of the last such pull. */
  readonly pulled: ReadonlyMap<string, number>;
  /** When each image name was last pulled on this engine, including pulls by users. */
  readonly allPulls: ReadonlyMap<string, number>;
  readonly nowMs: number;
}

const KEEP_MS = 24 * 3_600_000;

/** Expands an image name to its full form: `nginx` becomes `docker.io/library/nginx:latest`. */
function fullName(image: string): string {
  const whole = taggedImage(image);
  const { registry, name } = repositoryOf(whole);
  return `${registry}/${name}${whole.slice(whole.lastIndexOf(whole.includes("@") ? "@" : ":"))}`;
}

/**
 * Finds the images that can be deleted from an engine, least recently pulled first. An image
 * qualifies if all of these hold:
 * - The node pulled it for a task, and all its tags come from such pulls. Otherwise, the image may
 *   belong to the machine's users.
 * - Nobody has pulled it for a day.
 * - No container or service uses it.
 */
export function dispensable(
  images: readonly EngineImage[],
  { used, needed, pulled, allPulls, nowMs }: CleanupFacts,
): EngineImage[] {
  const tags = new Set(needed.map((image) => fullName(image.split("@", 1)[0]!)));
  const digests = new Set(needed.flatMap((image) => image.split("@")[1] ?? []));
  const pulls = new Map([...pulled].map(([name, ms]) => [fullName(name), ms]));
  const recent = new Set(
    [...allPulls].filter(([, ms]) => nowMs - ms <= KEEP_MS).map(([name]) => fullName(name)),
  );
  const found: { image: EngineImage; ms: number }[] = [];
  for (const image of images) {
    const own = (image.RepoTags ?? []).map(fullName);
    const names = [...own, ...(image.RepoDigests ?? []).map(fullName)];
    const times = names.flatMap((name) => pulls.get(name) ?? []);
    const ms = Math.max(0, ...times);
    const isFree = !used.has(image.Id) && times.length > 0 && nowMs - ms > KEEP_MS &&
      !names.some((name) => recent.has(name)) &&
      own.every((tag) => pulls.has(tag) && !tags.has(tag)) &&
      !(image.RepoDigests ?? []).some((name) => digests.has(name.split("@")[1] ?? ""));
    if (isFree) found.push({ image, ms });
  }
  return found.sort((a, b) => a.ms - b.ms || (a.image.Id < b.image.Id ? -1 : 1))
    .map(({ image }) => image);
}
