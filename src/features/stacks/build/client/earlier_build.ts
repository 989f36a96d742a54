/**
 * Lets a build reuse the image that the cluster has under the same name. An engine without that
 * build cache would otherwise make a new image from unchanged sources, which would replace the
 * service's tasks.
 */
import { isOlder } from "@/src/base/versions.ts";
import type { ApiClient } from "@/src/client/client.ts";
import type { Builder } from "./choose_builder.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";

/**
 * The oldest engine version that may use the cache of an earlier build. Some older engines build
 * wrong images from another image's cache, and some omit settings when they inspect an image.
 */
const FIRST_ENGINE = "25.0.0";

type Settings = Readonly<Record<string, unknown>> | null | undefined;

/** The parts of an image that affect its containers. */
interface Content {
  readonly platform: readonly (string | undefined)[];
  readonly layers: readonly string[] | null | undefined;
  readonly settings: Settings;
}

/** A registry's description of one image (`config`), or its index of several (`manifests`). */
interface Manifest {
  readonly config?: { readonly digest: string };
  readonly manifests?: readonly { digest: string; platform?: { os?: string } }[];
}

/** The blob that a manifest's `config` names. */
interface ImageConfig {
  readonly created?: string;
  readonly os?: string;
  readonly architecture?: string;
  readonly variant?: string;
  readonly rootfs: { readonly diff_ids?: readonly string[] | null };
  readonly config?: Settings;
}

/** The fields of an engine's image inspection that make up the {@link Content}. */
export interface InspectedContent {
  readonly Os?: string;
  readonly Architecture?: string;
  readonly Variant?: string;
  readonly RootFS?: { readonly Layers?: readonly string[] | null };
  readonly Config?: Settings;
}

const contentOf = ({ Os, Architecture, Variant, RootFS, Config }: InspectedContent): Content => (
  { platform: [Os, Architecture, Variant], layers: RootFS?.Layers, settings: Config }
);

export const haveSameContent = (image: InspectedContent, other: InspectedContent): boolean =>
  comparable(contentOf(image)) === comparable(contentOf(other));

/** Whether an engine is new enough to use the build cache in an image that another engine built. */
export async function canReuseBuilds(engine: ApiClient): Promise<boolean> {
  const { Version } = await engine.get<{ readonly Version: string }>("/version");
  return !isOlder(Version, FIRST_ENGINE);
}

/** An earlier build of an image, as stored in the cluster's registry. */
interface EarlierBuild {
  readonly digest: string;
  /** Undefined for an image with several platforms. */
  readonly content: Content | undefined;
  readonly created?: string | undefined;
}

/**
 * Fetches the cluster's image named `image`. Returns undefined if the lookup fails, for example
 * because there is no such image or the agent behind `client` may not read it.
 */
export async function earlierBuild(
  client: ApiClient,
  image: string,
): Promise<EarlierBuild | undefined> {
  const { name, reference } = clusterImage(image)!;
  try {
    const response = await client.request("GET", `/v2/${name}/manifests/${reference}`);
    const manifest = await onlyManifest(client, name, await response.json() as Manifest);
    const digest = response.headers.get("docker-content-digest")!;
    if (!manifest.config) return { digest, content: undefined };
    const image = await client.get<ImageConfig>(`/v2/${name}/blobs/${manifest.config.digest}`);
    const content = {
      platform: [image.os, image.architecture, image.variant],
      layers: image.rootfs.diff_ids,
      settings: image.config,
    };
    return { digest, created: image.created, content };
  } catch {
    return undefined;
  }
}

/** Follows an index with one platform to that platform's manifest. Returns others unchanged. */
async function onlyManifest(
  client: ApiClient,
  repository: string,
  manifest: Manifest,
): Promise<Manifest> {
  // `docker build` makes an index for one platform too, and adds attestations as `unknown`.
  const images = manifest.manifests?.filter(({ platform }) => platform?.os !== "unknown");
  if (images?.length !== 1) return manifest;
  return await client.get<Manifest>(`/v2/${repository}/manifests/${images[0]!.digest}`);
}

/**
 * Returns the cache arguments for `docker build`. They embed BuildKit's cache in the new image. If
 * the cluster has an earlier build of `image`, they also reuse the cache embedded in that build.
 */
export async function cacheArguments(agent: ApiClient, image: string): Promise<string[]> {
  const earlier = await earlierBuild(agent, image);
  // Pin the digest. Given only a tag, the engine would use its local image, which can be outdated.
  const from = earlier ? ["--cache-from", `${withoutDigest(image)}@${earlier.digest}`] : [];
  return ["--build-arg", "BUILDKIT_INLINE_CACHE=1", ...from];
}

/**
 * Compares the engine's single-platform image `built` with the cluster's `image`. Returns the
 * cluster's image if both have the same layers and settings, and otherwise undefined. Comparing
 * digests would not work: the embedded BuildKit cache varies between builds, and Docker's two image
 * stores use different formats.
 */
export async function sameInCluster(
  { client: engine, agent }: Pick<Builder, "client" | "agent">,
  image: string,
  built: string = image,
): Promise<{ readonly digest: string; readonly layerCount: number } | undefined> {
  const earlier = await earlierBuild(agent, image);
  if (!earlier?.content) return undefined;
  const inEngine = contentOf(await engine.get<InspectedContent>(`/images/${built}/json`));
  if (comparable(inEngine) !== comparable(earlier.content)) return undefined;
  return { digest: earlier.digest, layerCount: new Set(inEngine.layers).size };
}

/** A text that is equal for two images exactly if their content is. */
function comparable({ platform, layers, settings }: Content): string {
  // Drop unused settings, which an engine's image inspection lists as "", false or null.
  const used = Object.entries(settings ?? {}).filter(([, value]) => value);
  return JSON.stringify([platform.join("/"), layers ?? [], Object.fromEntries(used)], sortedKeys);
}

function sortedKeys(_key: string, value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => a < b ? -1 : 1));
}
