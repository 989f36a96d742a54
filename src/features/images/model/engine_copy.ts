/**
 * An image that an engine has and no registry serves, such as one of `docker build`. The cluster
 * stores it where it would store a copy from that registry, and marks it with a tag.
 */
import { clusterImage, IMAGE_REGISTRY, storedAs } from "@/src/model/images/cluster_image.ts";
import type { View } from "@/src/model/view.ts";
import type { Image } from "./image.ts";

const MARK = /^engine-[0-9a-f]{32}$/;

/** The place in the cluster's registry for the image that has this name and this id in an engine. */
export function engineCopy(image: string, id: string): { name: string; tag: string } | undefined {
  const stored = storedAs(`${image}@${id}`);
  return stored && { name: stored.name, tag: `engine-${id.replace("sha256:", "").slice(0, 32)}` };
}

export const isEngineTag = (tag: string): boolean => MARK.test(tag);

/**
 * The copy of an image that a spec names by its id in the classic store. That id is the digest of the
 * image's configuration, which is the first file of a manifest.
 */
export function copyById(view: View, image: string): Image | undefined {
  const stored = clusterImage(image) ? undefined : storedAs(image);
  if (!stored) return undefined;
  return Iterator.from(view.all("image")).find(({ Name, Digest, Blobs, Tags }) =>
    Name === stored.name && Digest !== stored.reference &&
    Blobs[0]?.Digest === stored.reference && Tags.some(isEngineTag)
  );
}

/** Whether the cluster has this image from an engine, so that no registry can bring it back. */
export function isFromEngine(view: View, image: string): boolean {
  const stored = clusterImage(image) ? undefined : storedAs(image);
  if (!stored) return false;
  for (const { Name, Digest, Tags } of view.all("image")) {
    if (Name === stored.name && Digest === stored.reference) return Tags.some(isEngineTag);
  }
  return copyById(view, image) !== undefined;
}

/**
 * A second name for an engine's image that the cluster has not stored. containerd's store finds a
 * digest only under the name of one of its tags, so this keeps `copyOf` alive when `image` moves on.
 */
export function heldName(image: string): string {
  const { name } = storedAs(`${image}@sha256:${"0".repeat(64)}`)!;
  return `${IMAGE_REGISTRY}/${name}:held-${image.slice(image.lastIndexOf(":") + 1).slice(0, 120)}`;
}

/** The digests of a stored image's manifests; undefined if the cluster lacks the image. */
export const storedManifests = (view: View, digest: string): readonly string[] | undefined =>
  [...view.all("image")].find(({ Digest }) => Digest === digest)?.Manifests;

/** Whether the cluster stores any image under this name. */
export const hasRepository = (view: View, name: string): boolean =>
  Iterator.from(view.all("image")).some(({ Name }) => Name === name);
