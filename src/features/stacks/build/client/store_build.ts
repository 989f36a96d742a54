/**
 * Stores a finished build in the cluster's registry. A build has a private tag with a random part,
 * so that concurrent builds of one image do not mix. The "public tag" is the image's usual name,
 * without that part.
 */
import { withBuildTag, withoutBuildTag } from "@/src/features/images/model/build_tag.ts";
import { type ApiClient, ApiError } from "@/src/client/client.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import type { Builder } from "./choose_builder.ts";
import { pushImage, storedLine } from "./send_image.ts";
import { sameInCluster } from "./earlier_build.ts";

/** Concurrent builds that set one tag in containerd's image store can refuse each other. */
const MAX_TAG_ATTEMPTS = 3;

/** A new name for one build of `image`, which no other build uses. */
export function privateTag(image: string): string {
  return withBuildTag(image, crypto.randomUUID().slice(0, 8));
}

interface StoreOptions {
  /** The image that the service runs now, with its digest. */
  readonly running: string | undefined;
  /**
   * Whether to compare the build with the cluster's image and with `running`. A build with the same
   * content then keeps the earlier digest, so that no task is replaced.
   */
  readonly compares: boolean;
  readonly say: (line: string) => void;
}

/**
 * Stores the image with the private tag `built` in the cluster, and returns its name with its
 * digest. If no digest is known, it returns `built`. The digest never comes from the public tag,
 * which another build can move at any time.
 */
export async function storeBuild(
  builder: Builder,
  built: string,
  { running, compares, say }: StoreOptions,
): Promise<string> {
  const image = withoutBuildTag(built);
  try {
    await tagImage(builder.client, built, image);
    // If the cluster has the same content under the public tag, nothing needs to be sent.
    const sameImage = compares ? await sameInCluster(builder, image, built) : undefined;
    if (sameImage) say(storedLine(image, { Sent: 0, Known: sameImage.layerCount }));
    const digest = sameImage?.digest ?? await pushImage(builder, built, say);
    const stored = digest === undefined ? built : `${image}@${digest}`;
    if (!compares || running === undefined || running === stored) return stored;
    // The service may run the same content under another digest, and then keeps that digest.
    return await sameInCluster(builder, running, built) ? running : stored;
  } finally {
    // A tag that stays behind does no harm, and its error must not hide that of the push.
    const path = `/images/${built}?force=1&noprune=1`;
    if (built !== image) await builder.client.remove(path).catch(() => {});
  }
}

/**
 * Tells the builder's agent about a build, so that its cleanup can tell fleet's images and cache
 * from a person's. A plain engine refuses this, and then keeps both.
 */
export async function noteBuild({ client }: Builder, built: string, tookMs: number): Promise<void> {
  const { name, reference } = clusterImage(built)!;
  const query = { ms: String(Math.ceil(tookMs)) };
  await client.post(`/v2/${name}/built/${reference}`, { query }).catch(() => {});
}

/** Gives the engine's image `source` the further name `target`, which must have a tag. */
export async function tagImage(engine: ApiClient, source: string, target: string): Promise<void> {
  const colon = target.lastIndexOf(":");
  const query = { repo: target.slice(0, colon), tag: target.slice(colon + 1) };
  for (let attempt = 1;; attempt++) {
    try {
      return await engine.post(`/images/${source}/tag`, { query });
    } catch (error) {
      if (!(error instanceof ApiError) || attempt === MAX_TAG_ATTEMPTS) throw error;
    }
  }
}
