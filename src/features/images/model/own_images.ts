/** The images that only the cluster can serve, so that backups must keep them. */
import type { OwnImage } from "@/src/model/images/own_image.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { isEngineTag, isFromEngine } from "./engine_copy.ts";
import type { Image, PushedImage } from "./image.ts";
import { rescuedImage, type SavedImage } from "./rescued_image.ts";
import { filesOf, imagesIn } from "./stored_images.ts";
import { pushedAs } from "./stand_in.ts";
import { imagesOfVersions } from "./image_users.ts";

/** An image as a spec or a stack's version names it. */
export interface ImageUse {
  readonly image: string;
  /** The service's labels, which say whether it may run a pushed image of this name. */
  readonly labels?: ServiceSpec["Labels"];
  /** The login that came with the service. */
  readonly auth?: string | undefined;
}

export function imageUseOf({ TaskTemplate, Labels }: ServiceSpec): ImageUse {
  const { Image: image = "", PullOptions } = TaskTemplate?.ContainerSpec ?? {};
  return { image, labels: Labels, auth: PullOptions?.RegistryAuth };
}

/** The image and its platforms. Empty if the cluster lacks it, or a registry is taken to have it. */
function ownParts(view: View, { image, labels }: ImageUse): Image[] {
  const isOwn = clusterImage(image) || pushedAs(image) || isFromEngine(view, image) ||
    rescuedImage(view, image);
  return isOwn ? imagesIn(view, image, labels) : [];
}

export function ownImage(view: View, use: ImageUse): OwnImage | undefined {
  const parts = ownParts(view, use);
  const [image] = parts;
  return image && {
    name: withoutDigest(use.image),
    digest: image.Digest,
    files: [...filesOf(view, image)],
    nodes: image.Nodes.filter((id) => parts.every(({ Nodes }) => Nodes.includes(id))),
    services: [],
  };
}

/** The own images that services run, that their rollbacks restore, or that apps had before `down`. */
export function ownImages(view: View): OwnImage[] {
  const found = new Map<string, OwnImage>();
  const add = (use: ImageUse, services: readonly string[]): void => {
    const image = ownImage(view, use);
    if (!image) return;
    const others = found.get(image.digest)?.services ?? [];
    found.set(image.digest, { ...image, services: [...others, ...services] });
  };
  for (const { Spec, PreviousSpec } of view.all("service")) {
    add(imageUseOf(Spec), [Spec.Name ?? ""]);
    if (PreviousSpec) add({ ...imageUseOf(PreviousSpec), labels: Spec.Labels }, []);
  }
  for (const image of imagesOfVersions(view, "current")) add({ image }, []);
  return [...found.values()];
}

/** Describes an own image for a backup. Undefined if {@link ownImage} is. */
export function savedImage(view: View, use: ImageUse): SavedImage | undefined {
  const parts = ownParts(view, use);
  if (parts.length === 0) return undefined;
  const namedTag = (clusterImage(use.image) ?? pushedAs(use.image))?.reference;
  const describe = (
    { Name, Digest, MediaType, Size, Blobs, Manifests, Tags }: Image,
  ): PushedImage => {
    // Any other tag would keep a restored image for ever.
    const Tag = Tags.find((tag) => tag === namedTag || isEngineTag(tag));
    return { Name, Digest, MediaType, Size, Blobs, Manifests, ...(Tag && { Tag }) };
  };
  const IsRescued = parts[0]!.Rescues?.includes(use.image) ?? false;
  return { Reference: use.image, Parts: parts.map(describe), IsRescued };
}
