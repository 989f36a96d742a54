import { FleetError } from "@/src/base/errors.ts";
import type { Image, PushedImage } from "../model/image.ts";
import { isRescueTag, rescuedImage } from "../model/rescued_image.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { View } from "@/src/model/view.ts";
import { usedImages, usersOfTags } from "./catalogue.ts";
import { findImage, partsOf } from "../model/stored_images.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { find } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { isDigest } from "@/src/model/images/cluster_image.ts";

/** The maximum number of images in the cluster. Each takes a few kilobytes on every manager. */
const MAX_IMAGES = 5_000;
const MAX_TAGS = 100;
/**
 * The most images that one worker may push, so that a single worker cannot exhaust `MAX_IMAGES`.
 */
const MAX_OF_WORKER = 500;
/**
 * The maximum number of digests in one image record. The limit is generous: a typical image has
 * about twenty layers, and Docker Engine accepts at most 127.
 */
const MAX_PARTS = 1_000;
const NAME = /^[a-z0-9._/-]{1,255}$/;
const TAG = /^[\w][\w.-]{0,127}$/;

/**
 * Records an image that a node has stored, and points the tag at that image. A worker may not
 * overwrite a tag whose current image was pushed on another node, because services that use the tag
 * would then run the worker's image after their next update.
 * @throws FleetError invalid; forbidden if a worker tries to overwrite such a tag; conflict when a
 * limit is reached
 */
export function putImage(
  { tx, newId }: ControlContext,
  { image, nodeId }: ControlArgs<"image.put">,
): { id: string } {
  checkImage(image);
  const { Tag: tag, ...stored } = image;
  const node = find(tx, "node", nodeId);
  const tagged = tag === undefined ? undefined : findImage(tx, image.Name, tag);
  const same = findImage(tx, image.Name, image.Digest);
  const isNew = tagged !== undefined && tagged.ID !== same?.ID;
  if (isNew && node.Role === "worker" && tagged.PushedOn !== nodeId) {
    throw new FleetError(
      "forbidden",
      `image ${image.Name}:${tag} was pushed on another node, and ${
        nodeName(node)
      } is a worker: push it on a manager`,
    );
  }
  if (isNew) tx.update("image", { ...tagged, Tags: tagged.Tags.filter((other) => other !== tag) });
  const tags = tag === undefined ? [] : [tag];
  if (same) {
    const current = find(tx, "image", same.ID);
    const Tags = [...new Set([...current.Tags, ...tags])];
    if (Tags.length > MAX_TAGS) {
      throw new FleetError("conflict", `image ${image.Name} has ${MAX_TAGS} tags already`);
    }
    const Nodes = [...new Set([...current.Nodes, nodeId])].sort();
    // A worker that pushes an existing image again does not become its owner (`PushedOn`).
    // Otherwise, the worker could then point the image's tags at a different image.
    const PushedOn = node.Role === "worker" ? current.PushedOn ?? nodeId : nodeId;
    tx.update("image", { ...current, Tags, Nodes, PushedOn });
    return { id: same.ID };
  }
  if (tx.count("image") >= MAX_IMAGES) {
    throw new FleetError(
      "conflict",
      `the cluster has ${MAX_IMAGES} images already: remove some with fleet image prune`,
    );
  }
  if (node.Role === "worker") checkQuota(tx, node);
  const id = newId();
  tx.create("image", { ID: id, ...stored, Tags: tags, Nodes: [nodeId], PushedOn: nodeId });
  return { id };
}

/**
 * Validates an image record that a node reports. Every manager stores the record, so it must be
 * small and well-formed.
 */
function checkImage({ Name, Digest, MediaType, Tag, Blobs, Manifests }: PushedImage): void {
  const digests = [Digest, ...Blobs.map((blob) => blob.Digest), ...Manifests];
  const isFine = NAME.test(Name) && (Tag === undefined || TAG.test(Tag)) &&
    MediaType.length <= 255 && digests.length <= MAX_PARTS && digests.every(isDigest);
  if (!isFine) throw new FleetError("invalid", "a node reported a malformed image");
}

function checkQuota(view: View, node: Node): void {
  let own = 0;
  for (const { PushedOn } of view.all("image")) if (PushedOn === node.ID) own++;
  if (own < MAX_OF_WORKER) return;
  throw new FleetError(
    "conflict",
    `${MAX_OF_WORKER} images were pushed on worker ${
      nodeName(node)
    } already: remove some, or push on a manager`,
  );
}

/** Records the copy that replaces a spec's image, in place of any earlier one. @throws FleetError */
export function recordRescue(
  { tx }: ControlContext,
  { image, name, digest }: ControlArgs<"image.rescued">,
): null {
  const copy = findImage(tx, name, digest);
  if (!copy) throw new FleetError("not-found", `the cluster has no image ${name}@${digest}`);
  const othersOf = ({ Rescues = [] }: Image): string[] =>
    Rescues.filter((other) => other !== image);
  const earlier = rescuedImage(tx, image);
  if (earlier && earlier.ID !== copy.ID) {
    tx.update("image", { ...earlier, Rescues: othersOf(earlier) });
  }
  tx.update("image", {
    ...copy,
    Tags: copy.Tags.filter((tag) => !isRescueTag(tag)),
    Rescues: [...othersOf(copy), image].slice(-MAX_TAGS),
  });
  return null;
}

/** Records that a node has, or no longer has, all files of an image. */
export function placeImage(
  { tx }: ControlContext,
  { id, nodeId, isThere }: ControlArgs<"image.place">,
): null {
  const image = tx.get("image", id);
  if (!image || image.Nodes.includes(nodeId) === isThere) return null;
  const others = image.Nodes.filter((other) => other !== nodeId);
  tx.update("image", { ...image, Nodes: isThere ? [...others, nodeId].sort() : others });
  return null;
}

/** Records that only one node has images left, and that `files` lists them. */
export function keepOnly(
  tx: ControlContext["tx"],
  nodeId: string,
  files: ReadonlySet<string>,
): void {
  for (const image of [...tx.all("image")]) {
    const isThere = [image, ...image.Blobs].every(({ Digest }) => files.has(Digest));
    tx.update("image", { ...image, Nodes: isThere ? [nodeId] : [] });
  }
}

/**
 * Removes a tag, or the whole image if `tag` is omitted. Removing the last tag also removes the
 * image. Nodes delete the files later. An image that is part of a multi-platform index remains,
 * untagged, until the index is removed.
 * @throws FleetError not-found; conflict while a service or an index needs the image
 */
export function removeImage(
  { tx }: ControlContext,
  { id, tag, force }: ControlArgs<"image.remove">,
): null {
  const image = find(tx, "image", id);
  const rest = tag === undefined ? [] : image.Tags.filter((other) => other !== tag);
  if (rest.length > 0) {
    tx.update("image", { ...image, Tags: rest });
    return null;
  }
  const index = indexWith(tx, image);
  if (index && image.Tags.length > 0) {
    if (!force) checkUnused(image, usersOfTags(tx, image));
    tx.update("image", { ...image, Tags: [] });
    return null;
  }
  if (index) {
    const name = `${index.Name}${index.Tags[0] ? `:${index.Tags[0]}` : `@${index.Digest}`}`;
    throw new FleetError(
      "conflict",
      `image ${image.Name}@${image.Digest} is a part of ${name}: remove that image`,
    );
  }
  if (!force) checkUnused(image, usedImages(tx).get(id));
  for (const part of partsOf(tx, image)) {
    const isOwn = part.ID === image.ID ||
      (part.Tags.length === 0 && !indexWith(tx, part, image.ID));
    if (isOwn) tx.remove("image", part.ID);
  }
  return null;
}

/** @throws FleetError conflict if services need the image */
function checkUnused({ Name }: Image, users: readonly string[] = []): void {
  if (users.length === 0) return;
  throw new FleetError(
    "conflict",
    `image ${Name} is needed by ${
      users.join(", ")
    } (to run, or to roll back): remove the service first, or use --force`,
  );
}

/** Finds a multi-platform index that contains `part`, ignoring the index whose id is `exceptId`. */
function indexWith(view: View, part: Image, exceptId?: string): Image | undefined {
  for (const other of view.all("image")) {
    const isIt = other.ID !== exceptId && other.Name === part.Name &&
      other.Manifests.includes(part.Digest);
    if (isIt) return other;
  }
  return undefined;
}
