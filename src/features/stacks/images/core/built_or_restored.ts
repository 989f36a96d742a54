/**
 * Pins a service to an image whose digest the request already knows: that of a new build, or that
 * of the stack's version to which a rollback returns.
 */
import { IMAGE_LABEL } from "@/src/core/stack/naming.ts";
import {
  type ObservedStack,
  type ServicePlan,
  withResolvedImage,
} from "@/src/core/stack/plan/plan.ts";
import { type Distribution, pinnedSpec } from "@/src/model/images/pinned_image.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import type { Version } from "../../records/model/stack.ts";
import { digestIn, withoutDigest } from "@/src/model/images/image_digest.ts";

/**
 * The service with the image that was just built, or else with its image in `rollbackTo`. Undefined
 * if there is neither.
 */
export function withBuiltOrRestoredImage(
  service: ServicePlan,
  observed: ObservedStack,
  { Folder }: DeployRequest,
  rollbackTo: Version | undefined,
): ServicePlan | undefined {
  const image = taggedImage(service.spec.Labels?.[IMAGE_LABEL] ?? "");
  const built = new Map(Object.entries(Folder?.Built ?? {}));
  const found = built.get(service.name) ?? built.get(image) ??
    imageInVersion(rollbackTo, service.name, image);
  if (!found) return undefined;
  const spec = pinnedSpec(service.spec, image, found);
  return { ...withResolvedImage(service, spec, observed), resolveImage: false };
}

/** The digest and the platforms with which a service ran `image` in a version, if it did so. */
function imageInVersion(
  version: Version | undefined,
  service: string,
  image: string,
): Distribution | undefined {
  const recorded = version?.Parts?.Services.find(({ Name }) => Name === service);
  if (!recorded) return undefined;
  const tag = withoutDigest(recorded.Image);
  const digest = digestIn(recorded.Image);
  if (!digest || tag !== image) return undefined;
  const Platforms = recorded.Platforms.map((platform) => {
    const [os = "", architecture = ""] = platform.split("/");
    return { os, architecture };
  });
  return { Descriptor: { digest }, Platforms };
}
