/**
 * A rescued image is the cluster's copy of an image that its registry does not serve. An engine
 * cannot always give an image back with the digest that it came with, so the copy can have another
 * digest. `Image.Rescues` says which images of specs the copy replaces.
 */
import { storedAs } from "@/src/model/images/cluster_image.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";
import { bool, type Infer, list, obj, str } from "@/src/model/json.ts";
import type { Applied, View } from "@/src/model/view.ts";
import { copyById } from "./engine_copy.ts";
import { type Image, PushedImage } from "./image.ts";

/** The stored image `name@digest` replaces `image`. */
export interface Rescue {
  readonly image: string;
  readonly name: string;
  readonly digest: string;
}

const RESCUE_TAG = /^rescue-[0-9a-f]{32}$/;

/** The tag for the import of the engine's image `id`. The leader removes it afterwards. */
export const rescueTag = (id: string): string => `rescue-${id.replace("sha256:", "").slice(0, 32)}`;

export const isRescueTag = (tag: string): boolean => RESCUE_TAG.test(tag);

/** The repository in the cluster's registry for the copy of an image of another registry. */
export const rescueName = (image: string): string =>
  storedAs(`${withoutDigest(image)}@sha256:${"0".repeat(64)}`)!.name;

/** The copy that replaces the image that a spec names so. */
export function rescuedImage(view: View, image: string): Image | undefined {
  for (const copy of view.all("image")) if (copy.Rescues?.includes(image)) return copy;
  return copyById(view, image);
}

/** Whether a stored image replaces other images than before this change. */
export function changesRescues({ table, object, previous }: Applied): boolean {
  return table === "image" && object.Rescues?.join() !== previous?.Rescues?.join();
}

/** What the cluster must record again to serve an image whose files come from a backup. */
export const SavedImage = obj({
  /** The image as specs name it. */
  Reference: str,
  /** The image itself, and then its platforms. */
  Parts: list(PushedImage),
  IsRescued: bool,
});
export type SavedImage = Infer<typeof SavedImage>;
