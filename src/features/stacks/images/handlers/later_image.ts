/**
 * Decides whether the image that this node's engine has under a tag (`local`) is later than the
 * image that a service has run last. Creation dates decide most cases. But a build can have an old
 * or fixed date, and the engine may lack the last image.
 */
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { engineCopy, heldName } from "@/src/features/images/model/engine_copy.ts";
import { digestInPin } from "../core/spec_image.ts";
import { imageOfContainer } from "./container_image.ts";
import { type EngineImage, isCreatedAfter, isTaggedAfter, isTaggedSince } from "./engine_images.ts";
import type { Choice, Local } from "./image_choice.ts";
import { knownDigest, originOf } from "./lasting_digest.ts";

/** What is known of the image that a service has run last. */
interface LastImage {
  /** Undefined if this engine lacks the image. */
  readonly inEngine: EngineImage | undefined;
  readonly digest?: string;
  /** The time of the service's last change. */
  readonly changedAt?: string | undefined;
}

/** For a service whose last image is `pin`, a tag with a digest. */
export async function isLaterThanPin(
  service: ServicePlan,
  local: Local,
  pin: string,
  choice: Choice,
): Promise<boolean> {
  const digest = digestInPin(pin);
  const changedAt = service.current?.UpdatedAt ?? choice.earlier.get(pin);
  // In containerd's store, an image whose tag has moved has only its id, which is its digest.
  const inEngine = await choice.sources.inspect(pin) ?? await choice.sources.inspect(digest);
  return await isLater(local, { inEngine, digest, changedAt }, choice);
}

/** For a service without a digest, where only its container tells which image it runs. */
export async function isLaterThanContainer(
  service: ServicePlan,
  local: Local,
  choice: Choice,
): Promise<boolean> {
  const id = await imageOfContainer(service, choice.sources);
  if (!id || id === local.image.Id) return false;
  return await isLater(local, { inEngine: await choice.sources.inspect(id) }, choice);
}

/** The first rule that applies decides. */
async function isLater(local: Local, last: LastImage, choice: Choice): Promise<boolean> {
  const { inEngine } = last;
  if (!inEngine) return await isLaterWithoutDates(local, last, choice);
  if (inEngine.Id === local.image.Id) return false;
  if (isCreatedAfter(local.image, inEngine)) return true;
  if (await isLaterByTagTime(local, inEngine, choice)) return true;
  if (isCreatedAfter(inEngine, local.image)) return false;
  return await isLaterWithoutDates(local, last, choice);
}

/**
 * A build from the cache, or one that adds no file, has an old date but a new tag. So the time of
 * the tag outweighs the date, unless both images come from a registry.
 */
async function isLaterByTagTime(local: Local, last: EngineImage, choice: Choice): Promise<boolean> {
  if (!isTaggedAfter(local.image, last)) return false;
  return await wasKeptFromEngine(local.tag, last, choice) || await isOwnBuild(local, choice);
}

/** The rules for equal or unknown dates. They ask where the engine's image comes from. */
async function isLaterWithoutDates(
  local: Local,
  last: LastImage,
  choice: Choice,
): Promise<boolean> {
  const digest = knownDigest(local, choice.observed);
  // No registry and no deployment knows the image, so it is a new build.
  if (!digest) return true;

  const inRegistry = await choice.sources.ofRegistry(local.tag).catch(() => undefined);
  const isNewestInRegistry = digest === inRegistry?.Descriptor?.digest;
  if (isNewestInRegistry) return true;

  const hasRunBefore = [digest, local.image.Id].some((pin) =>
    choice.earlier.has(`${local.tag}@${pin}`)
  );
  if (hasRunBefore) return false;

  if (!inRegistry && hasTagMoved(local, last, choice)) return true;
  return await isOwnBuild(local, choice);
}

/** Whether a pull or a build has moved the engine's tag since the service got its last image. */
function hasTagMoved({ tag, image }: Local, last: LastImage, choice: Choice): boolean {
  // The last image came from an engine's tag, so another image under that tag is a later one.
  if (last.digest !== undefined && hasClusterCopy(tag, last.digest, choice)) return true;
  if (last.inEngine) return isTaggedAfter(image, last.inEngine);
  return isTaggedSince(image, last.changedAt);
}

/** Whether the image comes from an engine, as after a build, and from no registry. */
async function isOwnBuild(local: Local, choice: Choice): Promise<boolean> {
  if (hasClusterCopy(local.tag, local.image.Id, choice)) return true;
  return await originOf(local, choice.sources) === "engine";
}

/** Whether an earlier deployment has kept the image, because no registry served it. */
async function wasKeptFromEngine(
  tag: string,
  image: EngineImage,
  choice: Choice,
): Promise<boolean> {
  if (hasClusterCopy(tag, image.Id, choice)) return true;
  const held = await choice.sources.inspect(heldName(tag));
  return held?.Id === image.Id;
}

/** Whether the cluster has stored the engine's image with this id. */
function hasClusterCopy(tag: string, id: string, { observed }: Choice): boolean {
  const copy = engineCopy(tag, id);
  return Boolean(copy && observed.pushed?.(copy.name, copy.tag));
}
