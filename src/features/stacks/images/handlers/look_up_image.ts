/**
 * Finds the digest and the platforms of a service's image, so that all nodes run the same image.
 */
import { messageOf } from "@/src/base/errors.ts";
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import type { Distribution } from "@/src/model/images/pinned_image.ts";
import { isPullLimit, pullLimitError } from "@/src/model/images/pull_limit.ts";
import { imageOf } from "../core/spec_image.ts";
import { digestOf } from "./engine_images.ts";
import { pullsNow } from "../core/pull_rules.ts";
import { mayPull } from "./image_contents.ts";
import type { ImageWork } from "./image_work.ts";

type LookUp =
  | { readonly kind: "found"; readonly distribution: Distribution }
  /** The name has a digest already, or the registry has given none. */
  | { readonly kind: "no-digest" }
  /** The image must be pulled first, for which the client repeats its request. */
  | { readonly kind: "awaits-pull" };

/** @throws FleetError conflict if the registry's limit keeps away a new image that this node lacks */
export async function lookUpImage(
  work: ImageWork,
  service: ServicePlan,
  image: string,
): Promise<LookUp> {
  const { request, sources } = work;
  if (image.includes("@")) return { kind: "no-digest" };
  const needsPull = await needsFirstPull(work, service, image);
  if (needsPull && !pullsNow(request) && !request.DryRun) {
    work.lacking.add(image);
    return { kind: "awaits-pull" };
  }
  // A single node has no use for the image's platforms, and its pull tells the digest.
  if (needsPull && pullsNow(request) && await sources.isOnlyNode()) {
    const pulled = await sources.pull(image, service.spec);
    const digest = digestOf(image, pulled.found);
    if (digest) return { kind: "found", distribution: { Descriptor: { digest } } };
  }
  try {
    return { kind: "found", distribution: await sources.ofRegistry(image) };
  } catch (error) {
    work.signal.throwIfAborted();
    await reportFailedLookUp(work, service, image, messageOf(error));
    return { kind: "no-digest" };
  }
}

/** Whether the image is new to the service and to this node, and the deployment will pull it. */
async function needsFirstPull(
  work: ImageWork,
  service: ServicePlan,
  image: string,
): Promise<boolean> {
  // Only the commands that work as Docker Compose does, such as `fleet up`, send a `Selection`.
  if (!work.request.Selection || service.asItRuns || clusterImage(image)) return false;
  return mayPull(work, service) && !await work.sources.inspect(image);
}

/**
 * Warns that the image has no digest.
 * @throws FleetError conflict if the registry's limit keeps away a new image that this node lacks
 */
async function reportFailedLookUp(
  work: ImageWork,
  service: ServicePlan,
  image: string,
  reason: string,
): Promise<void> {
  const isMissing = !service.asItRuns && isPullLimit(reason) &&
    !await work.sources.inspect(image);
  if (isMissing) throw pullLimitError(image);
  const result = imageOf(service.asItRuns).includes("@")
    ? `service ${service.name} keeps its image`
    : `each node uses ${image} as it finds it, so versions may differ`;
  work.warnings.add(
    `image ${image} could not be resolved to a digest by its registry (${reason}): ${result}.`,
  );
}
