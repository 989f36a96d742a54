/**
 * Decides whether the image that this node's engine has under a tag is later than the image that a
 * service has run. Creation dates alone do not tell, because a build can have an old or fixed date.
 */
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { engineCopy, heldName } from "@/src/features/images/model/engine_copy.ts";
import type { EngineImage } from "./image_sources.ts";
import { imageOfContainer } from "./container_image.ts";
import type { Choice, Local } from "./image_choice.ts";
import { knownDigest, originOf } from "./lasting_digest.ts";
import { digestInPin } from "../core/spec_image.ts";

/** Whether the engine's image is later than `pin`, the service's last image. */
export async function isLaterThanPin(
  service: ServicePlan,
  local: Local,
  pin: string,
  choice: Choice,
): Promise<boolean> {
  const digest = digestInPin(pin);
  const traces: Traces = {
    digest,
    changedAt: service.current?.UpdatedAt ?? choice.earlier.get(pin),
  };
  // In containerd's store, an image whose tag has moved has only its id, which is its digest.
  const before = await choice.sources.inspect(pin) ?? await choice.sources.inspect(digest);
  return await isLater(local, before, choice, traces);
}

/**
 * Whether the engine's image is later than the one in the service's container. For a service
 * without a digest, only its container tells which image it runs.
 */
export async function isLaterThanContainer(
  local: Local,
  service: ServicePlan,
  choice: Choice,
): Promise<boolean> {
  const id = await imageOfContainer(service, choice.sources);
  if (!id || id === local.image.Id) return false;
  return await isLater(local, await choice.sources.inspect(id), choice);
}

/** What is still known of a service's last image if the engine no longer has it. */
interface Traces {
  readonly digest?: string;
  /** The time of the service's last change. */
  readonly changedAt?: string | undefined;
}

/**
 * Whether a pull or a build has moved the engine's tag since a service got the image `before`.
 * @param before undefined if the engine no longer has that image. `traces` then stands in for it.
 */
async function isLater(
  local: Local,
  before: EngineImage | undefined,
  choice: Choice,
  traces: Traces = {},
): Promise<boolean> {
  const { image } = local;
  if (before?.Id === image.Id) return false;
  const creation = compareCreation(image, before);
  if (creation === "newer") return true;
  // A build from the cache, or one that adds no file, has an old date. But it is tagged anew.
  const isRetagged = isTaggedSince(image, before, traces);
  // A newer tag outweighs an older date only if one of the two images is from no registry.
  if (before && isRetagged && await isEitherFromEngine(local, before, choice)) return true;
  if (creation === "older") return false;
  // If the last image came from an engine's tag, then another image under that tag is a later one.
  const wasCopied = traces.digest !== undefined && hasClusterCopy(local.tag, traces.digest, choice);
  return await isLaterWithoutDates(local, choice, isRetagged || wasCopied);
}

/** Whether `image` was created after or before `other`. Equal or unknown dates cannot tell. */
function compareCreation(
  image: EngineImage,
  other: EngineImage | undefined,
): "newer" | "older" | "undecided" {
  const createdMs = Date.parse(image.Created ?? "");
  const otherMs = Date.parse(other?.Created ?? "");
  if (createdMs > otherMs) return "newer";
  if (createdMs < otherMs) return "older";
  return "undecided";
}

/** Whether `image` got its tag after `before`, or else after the service's last change. */
function isTaggedSince(
  image: EngineImage,
  before: EngineImage | undefined,
  traces: Traces,
): boolean {
  if (before) return isTaggedAfter(image, before);
  return isTaggedAfter(image, { Metadata: { LastTagTime: traces.changedAt ?? "" } });
}

/**
 * Whether `image` got its tag later than `other`. False if a time is unknown: the classic store has
 * none for an image that it has only pulled.
 */
export function isTaggedAfter(image: EngineImage, other: Pick<EngineImage, "Metadata">): boolean {
  const taggedMs = Date.parse(image.Metadata?.LastTagTime ?? "");
  const otherMs = Date.parse(other.Metadata?.LastTagTime ?? "");
  return otherMs > 0 && taggedMs > otherMs;
}

/** Whether the earlier image or the engine's present one is from no registry. */
async function isEitherFromEngine(
  local: Local,
  before: EngineImage,
  choice: Choice,
): Promise<boolean> {
  return await wasFromEngine(local.tag, before, choice) || await isFromEngine(local, choice);
}

/**
 * Whether the engine's image is the later one, in cases where creation dates cannot tell. Some
 * builds have a fixed date, and the last image may be only on other nodes. A new build counts as
 * later, and so does the image that the registry has under the tag now.
 * @param hasTagMoved whether there is a sign that the tag has moved since the service's last image
 */
async function isLaterWithoutDates(
  local: Local,
  choice: Choice,
  hasTagMoved: boolean,
): Promise<boolean> {
  const digest = knownDigest(local, choice.observed);
  if (!digest) return true;
  const inRegistry = await choice.sources.ofRegistry(local.tag).catch(() => undefined);
  if (digest === inRegistry?.Descriptor?.digest) return true;
  const hasRunBefore = choice.earlier.has(`${local.tag}@${digest}`);
  if (hasRunBefore) return false;
  if (!inRegistry && hasTagMoved) return true;
  return await isFromEngine(local, choice);
}

/** Whether the cluster has stored the engine's image with this id. */
function hasClusterCopy(tag: string, id: string, { observed }: Choice): boolean {
  const copy = engineCopy(tag, id);
  return Boolean(copy && observed.pushed?.(copy.name, copy.tag));
}

/** Whether the image comes from an engine, as after a build, and from no registry. */
async function isFromEngine(local: Local, choice: Choice): Promise<boolean> {
  if (hasClusterCopy(local.tag, local.image.Id, choice)) return true;
  return await originOf(local, choice.sources) === "engine";
}

/** Whether an earlier deployment has kept this image of the tag, because no registry served it. */
async function wasFromEngine(tag: string, image: EngineImage, choice: Choice): Promise<boolean> {
  if (hasClusterCopy(tag, image.Id, choice)) return true;
  const underSecondName = await choice.sources.inspect(heldName(tag));
  return underSecondName?.Id === image.Id;
}
