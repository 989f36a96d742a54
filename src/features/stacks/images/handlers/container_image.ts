/** Reads the image of a service's container on this node, and restores that image's tag. */
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { imageOf } from "../core/spec_image.ts";
import type { ImageSources } from "./image_sources.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";

/** The image id of the service's container on this engine. Undefined if it has none here. */
export async function imageOfContainer(
  { current }: ServicePlan,
  sources: ImageSources,
): Promise<string | undefined> {
  // A stopped container tells nothing while the service's tasks run on other nodes.
  const includesStopped = current!.tasks === 0;
  return await sources.engine.idInContainer(current!.ID, includesStopped);
}

/**
 * Pulls the service's tag again if somebody has removed it from this engine, as Compose's pull
 * does. Only a service that keeps its container needs this, because a node sets the tag for each
 * new container. Call it once the registry has confirmed the image.
 */
export async function restoreTag(service: ServicePlan, sources: ImageSources): Promise<void> {
  const image = imageOf(service.spec);
  const tag = taggedImage(withoutDigest(image));
  if (image !== imageOf(service.current?.Spec) || await sources.inspect(tag)) return;
  const isOnThisNode = await imageOfContainer(service, sources) !== undefined;
  if (isOnThisNode) await sources.pull(tag, service.spec);
}
