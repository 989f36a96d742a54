/** Reads an image's platforms and configuration from a registry, without its layers. */
import { kindOf } from "@/src/base/errors.ts";
import { isDigest } from "@/src/model/images/cluster_image.ts";
import {
  configIn,
  type ImageConfig,
  manifestIn,
  type RemoteRepository,
} from "@/src/model/images/remote_image.ts";
import type { Content } from "../model/tag.ts";

const MAX_PLATFORMS = 32;
const PLATFORM = /^[\w.-]{1,32}\/[\w.-]{1,32}$/;

/** Reads an image's platforms, and the configuration of the first one that is in use. */
export async function readImage(
  remote: RemoteRepository,
  digest: string,
  usedPlatforms: readonly string[],
): Promise<Pick<Content, "Platforms"> & { readonly settings?: ImageConfig }> {
  const readManifest = async (digest: string) => manifestIn((await remote.manifest(digest)).bytes);
  // The digest names an index of platforms, or the manifest of an image with a single platform.
  const top = await readManifest(digest);
  const listed = top.manifests
    ?.flatMap(({ digest, platform }) => platformIn(platform, digest))
    .slice(0, MAX_PLATFORMS);
  const used = listed?.find(({ Name }) => usedPlatforms.includes(Name));
  const { config } = used ? await readManifest(used.Digest) : top;
  if (!config) return { Platforms: listed ?? [] };
  const settings = configIn(await remote.config(config.digest));
  return { Platforms: listed ?? platformIn(settings, digest), settings };
}

/**
 * The platform as a list of one entry. The list is empty for an attestation, whose platform is
 * unknown/unknown, and for texts that are unfit to be stored.
 */
function platformIn(
  { os = "", architecture = "" }: Pick<ImageConfig, "os" | "architecture"> = {},
  Digest: string,
): NonNullable<Content["Platforms"]> {
  const Name = `${os}/${architecture}`;
  return os !== "unknown" && PLATFORM.test(Name) && isDigest(Digest) ? [{ Name, Digest }] : [];
}

/** For `catch`: turns "not found" into undefined, and throws all other errors again. */
export function ifGone(error: unknown): undefined {
  if (kindOf(error) !== "not-found") throw error;
}
