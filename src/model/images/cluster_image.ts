/**
 * Names of images in the cluster's own registry. That registry stores the images that people push
 * or build, and copies of images from other registries.
 */
import { repositoryOf } from "./registry_login.ts";
import { digestIn } from "./image_digest.ts";

/**
 * The address at which each node's agent serves the cluster's images to the engine on the same
 * node. Engines accept plain HTTP from loopback addresses without any settings.
 */
export const IMAGE_REGISTRY = "127.0.0.1:2378";
export const REGISTRY_PORT = Number(IMAGE_REGISTRY.split(":")[1]);

const DIGEST = /^sha256:[0-9a-f]{64}$/;

export const isDigest = (text: string): boolean => DIGEST.test(text);

/**
 * The name for an image in the cluster's own registry. If `image` begins with another registry's
 * address, that address becomes part of the path: `ghcr.io/acme/web:2` becomes
 * `127.0.0.1:2378/ghcr.io/acme/web:2`.
 */
export function clusterReference(image: string): string {
  if (image.startsWith(`${IMAGE_REGISTRY}/`)) return image;
  const [, path = "", tag = ""] = /^(.*?)(:[^:/@]*)?(?:@.*)?$/.exec(image) ?? [];
  const parts = path.toLowerCase().split("/").map(validPathComponent);
  return `${IMAGE_REGISTRY}/${parts.filter((part) => part !== "").join("/")}${tag}`;
}

/** Replaces forbidden characters, and removes repeated separators and those at the ends. */
function validPathComponent(text: string): string {
  return text
    .replaceAll(/[^a-z0-9._-]+/g, "-")
    .replaceAll(/([._-])[._-]+/g, "$1")
    .replaceAll(/^[._-]+|[._-]+$/g, "");
}

/**
 * The repository, and the digest or tag, of an image in the cluster's registry; undefined for any
 * other image.
 */
export function clusterImage(
  image: string,
): { readonly name: string; readonly reference: string } | undefined {
  if (!image.startsWith(`${IMAGE_REGISTRY}/`)) return undefined;
  const [, name = "", tag, digest] =
    /^([^:@]+)(?::([^@]+))?(?:@(.+))?$/.exec(image.slice(IMAGE_REGISTRY.length + 1)) ?? [];
  return name === "" ? undefined : { name, reference: digest ?? tag ?? "latest" };
}

/**
 * The name and reference under which the cluster's registry stores an image, whether it was pushed
 * there or copied from another registry. Undefined for an external image without a digest, because
 * its tag may later point to a different image.
 */
export function storedAs(
  image: string,
): { readonly name: string; readonly reference: string } | undefined {
  const own = clusterImage(image);
  if (own) return own;
  const digest = digestIn(image) ?? "";
  if (!isDigest(digest)) return undefined;
  const { registry, name } = repositoryOf(image);
  return { name: `${registry.replace(":", "-")}/${name}`, reference: digest };
}

/** The name of the cluster's copy of an image that has a digest and another registry's name. */
export function copyOf(image: string): string | undefined {
  const stored = clusterImage(image) ? undefined : storedAs(image);
  return stored && `${IMAGE_REGISTRY}/${stored.name}@${stored.reference}`;
}
