/**
 * Chooses a service's image from this node's engine, as Docker Compose does, and pins it by a
 * digest so that all nodes run it. A service keeps its last image if the engine's is older.
 */
import { IMAGE_LABEL } from "@/src/core/stack/naming.ts";
import { type ServicePlan, withSpec } from "@/src/core/stack/plan/plan.ts";
import { lastPush } from "@/src/core/stack/plan/pushed_images.ts";
import { clusterImage, clusterReference } from "@/src/model/images/cluster_image.ts";
import { isImageReference } from "@/src/model/images/image_reference.ts";
import { pinnedSpec } from "@/src/model/images/pinned_image.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import {
  digestInPin,
  imageOf,
  isPinOf,
  policyOf,
  withImage,
  withPolicy,
} from "../core/spec_image.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { isTaggedAfter } from "./engine_images.ts";
import type { ImageSources } from "./image_sources.ts";
import { forced } from "@/src/model/services/service.ts";
import type { Choice, Local } from "./image_choice.ts";
import { knownDigest, lastingDigest } from "./lasting_digest.ts";
import { isLaterThanContainer, isLaterThanPin } from "./later_image.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";

/**
 * Gives a service the engine's image of its tag, unless the service has run a later one. If the
 * engine has no say, `service` is returned as it is. Its `resolveImage` then decides whether the
 * caller asks the registry.
 */
export async function withLocalImage(service: ServicePlan, choice: Choice): Promise<ServicePlan> {
  const { Folder, Selection } = choice.request;
  // The label has the image as the compose file writes it.
  const tag = taggedImage(service.spec.Labels?.[IMAGE_LABEL] ?? imageOf(service.spec));
  if (tag.includes("@") || !isImageReference(tag)) return service;
  // Only `fleet up` and the other commands of Compose send a `Selection`.
  const isComposeCommand = Boolean(Selection);
  const isEditOrRollback = !Folder;

  // An id names one image of one engine, and no registry knows it.
  const isImageId = tag.startsWith("sha256:");
  if (isImageId) return isComposeCommand ? { ...service, resolveImage: false } : service;
  const takenOver = containerToTakeOver(service, choice.request);
  if (takenOver) return await withImageOfId(service, tag, takenOver.ImageID, choice);
  // A pull must not replace an image that only the engine has.
  if (isEditOrRollback && runsEngineOnlyImage(service, tag)) return unchanged(service, tag, choice);
  if (!isComposeCommand || clusterImage(tag)) return service;
  return await withImageByPullPolicy(service, tag, choice);
}

/**
 * The running container of Docker Compose that the service replaces, if it has the same tag. The
 * service keeps that container's image, whatever the pull policy is.
 */
function containerToTakeOver(
  service: ServicePlan,
  { Takeover }: DeployRequest,
): { readonly ImageID: string } | undefined {
  return Takeover?.Containers.find(({ Service, Image }) =>
    Service === service.name && taggedImage(Image) === imageOf(service.spec)
  );
}

/** Considers the engine's image, unless `--pull` (`Resolve`) or `pull_policy` asks for a pull. */
async function withImageByPullPolicy(
  service: ServicePlan,
  tag: string,
  choice: Choice,
): Promise<ServicePlan> {
  const { Resolve } = choice.request;
  // `--pull always` overrides the file's `pull_policy`. The exception is `never`, which protects an
  // image that was built by hand.
  const policy = policyOf(service.spec);
  if (Resolve === "always" && policy === "missing") {
    return { ...decided(service, withImage(service.spec, tag), choice), resolveImage: true };
  }
  // The file's `pull_policy: always` counts unless the request restricts lookups in registries.
  const pullsByPolicy = policy === "always" && Resolve !== "never" && Resolve !== "changed";
  if (Resolve === "always" || pullsByPolicy) return service;
  const image = await choice.sources.inspect(tag);
  if (!image) return service;
  const runsPinnedTag = isPinOf(imageOf(service.current?.Spec), tag);
  if (!runsPinnedTag && await isPushed({ tag, image }, choice)) return service;
  return await withLaterImage(service, { tag, image }, choice);
}

/**
 * Pins the service to the engine's image with this id, if the engine has it and a digest is found.
 */
async function withImageOfId(
  service: ServicePlan,
  tag: string,
  id: string,
  choice: Choice,
): Promise<ServicePlan> {
  const image = await choice.sources.engine.byId(id);
  const digest = image && await lastingDigest({ tag, image }, choice);
  return digest ? pinned(service, tag, digest, choice) : service;
}

/** Chooses the later one of the engine's image and the image that the service has run last. */
async function withLaterImage(
  service: ServicePlan,
  local: Local,
  choice: Choice,
): Promise<ServicePlan> {
  const { tag, image } = local;
  // fleet may have moved the tag itself, for another stack's update or for one that was undone.
  // Then nobody has asked for this image here, and the stack keeps the image that it has run.
  const hasFleetMovedTag = choice.sources.isMovedTag(tag, image);

  const runsTagWithoutDigest = imageOf(service.current?.Spec) === tag;
  if (runsTagWithoutDigest) {
    if (hasFleetMovedTag) return unchanged(service, tag, choice);
    if (!await isLaterThanContainer(service, local, choice)) return unchanged(service, tag, choice);
    return await withEngineImage(service, local, choice);
  }

  const last = lastImageOf(service, tag, choice);
  if (hasFleetMovedTag) {
    const ofStack = [last, ...choice.ran.values()].find((ran) => isPinOf(ran, tag));
    if (ofStack) return pinned(service, tag, digestInPin(ofStack), choice);
  }
  if (isPinOf(last, tag) && await keepsLastImage(service, local, last, choice)) {
    return pinned(service, tag, digestInPin(last), choice);
  }
  // The engine's image is the later one, or the service has had no image of this tag.
  return await withEngineImage(service, local, choice);
}

/** Whether the service runs the tag now, with or without a digest. */
function runsTag(service: ServicePlan, tag: string): boolean {
  return withoutDigest(imageOf(service.current?.Spec)) === tag;
}

/** The image that the service runs or has run last. An empty text if none is known. */
function lastImageOf(service: ServicePlan, tag: string, { ran }: Choice): string {
  if (runsTag(service, tag)) return imageOf(service.current?.Spec);
  // A deployment pulls by digest, which can leave the engine's tag behind. Also after `down`, that
  // older image must not start on the newer one's data.
  return ran.get(service.name) ?? "";
}

/** Gives the service the engine's image, pinned by a digest if there is one. */
async function withEngineImage(
  service: ServicePlan,
  local: Local,
  choice: Choice,
): Promise<ServicePlan> {
  const { tag } = local;
  const digest = await lastingDigest(local, choice);
  if (digest) return pinned(service, tag, digest, choice);
  // Without a digest, a pull could replace the image, and only a forced update starts it.
  const spec = policyOf(service.spec) ? service.spec : withPolicy(service.spec, "missing");
  return decided(service, runsTag(service, tag) ? forced(withImage(spec, tag)) : spec, choice);
}

/** Whether the engine's image is the pinned image `last`, a rebuild of it, or an older image. */
async function keepsLastImage(
  service: ServicePlan,
  local: Local,
  last: string,
  choice: Choice,
): Promise<boolean> {
  const { sources, observed } = choice;
  const known = knownDigest(local, observed);
  const isSameImage = [known, local.image.Id].includes(digestInPin(last));
  // `lastingDigest` stores an image that only this engine has. A node that has joined since may
  // need it, or the copy after the app's start is still missing.
  if (isSameImage && (!known || !await sources.isOnlyNode())) await lastingDigest(local, choice);
  if (isSameImage || await isRebuildOfRunning(service, local, last, sources)) {
    // The alias lets later steps of the plan find the engine's image under the name `last`.
    sources.addAlias(last, local.image);
    return true;
  }
  return !await isLaterThanPin(service, local, last, choice);
}

/** Whether the service still runs `pin`, and the engine's image is only a rebuild of that image. */
async function isRebuildOfRunning(
  service: ServicePlan,
  local: Local,
  pin: string,
  sources: ImageSources,
): Promise<boolean> {
  if (pin !== imageOf(service.current?.Spec)) return false;
  return await sources.isRebuildOf(local.image.Id, digestInPin(pin));
}

/**
 * Whether an earlier deployment has added the policy `missing`, because the image had no digest.
 */
function runsEngineOnlyImage({ spec, current }: ServicePlan, tag: string): boolean {
  return !policyOf(spec) && imageOf(current?.Spec) === tag && policyOf(current?.Spec) === "missing";
}

/** The service with the image that it runs, and with the policy that protects that image. */
function unchanged(service: ServicePlan, tag: string, { observed }: Choice): ServicePlan {
  if (!runsEngineOnlyImage(service, tag)) return service;
  return withSpec(service, withPolicy(service.spec, "missing"), observed);
}

/** The service with a spec whose image needs no lookup in a registry. */
function decided(service: ServicePlan, spec: ServiceSpec, { observed }: Choice): ServicePlan {
  return { ...withSpec(service, spec, observed), resolveImage: false };
}

function pinned(service: ServicePlan, tag: string, digest: string, choice: Choice): ServicePlan {
  return decided(service, pinnedSpec(service.spec, tag, { Descriptor: { digest } }), choice);
}

/**
 * Whether the tag means an image that somebody has pushed to the cluster's registry, rather than
 * the engine's. That is so after a push, until the engine builds another image under the tag.
 */
async function isPushed({ tag, image }: Local, { sources, observed }: Choice): Promise<boolean> {
  if (!lastPush(tag, observed.pushed)) return false;
  const pushed = await sources.inspect(clusterReference(tag));
  return !pushed || pushed.Id === image.Id || !isTaggedAfter(image, pushed);
}
