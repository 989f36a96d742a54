/** Reads what a service's image declares that matters for a plan: its volumes and its health check. */
import { getsNewContainers, type ServicePlan } from "@/src/core/stack/plan/plan.ts";
import {
  hasOneReplica,
  keepsAnonymousVolumes,
  mountedPaths,
  runsForever,
} from "@/src/core/stack/convert/unnamed_volumes.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { sharingOf } from "@/src/model/services/sharing.ts";
import { imageOf } from "../core/spec_image.ts";
import type { EngineImage } from "./engine_images.ts";
import { hasComposeRules, hasPolicyNever, pullsNow } from "../core/pull_rules.ts";
import type { ImageWork } from "./image_work.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";

type ImageVolumes =
  | { readonly kind: "known"; readonly paths: readonly string[] }
  /** The image is not on this node, or the service's volumes get no lasting names. */
  | { readonly kind: "unread" };

/**
 * The paths at which the image declares volumes that may be new to the service. Docker Compose keeps
 * such volumes when it replaces a container, so the plan must give them names.
 */
export async function newVolumesOf(work: ImageWork, service: ServicePlan): Promise<ImageVolumes> {
  if (hasNoNewVolumes(service)) return { kind: "known", paths: [] };
  if (!keepsVolumes(service.spec)) return { kind: "unread" };
  const found = await inspectOrPull(work, service);
  if (!found) return { kind: "unread" };
  return { kind: "known", paths: Object.keys(found.Config?.Volumes ?? {}).sort() };
}

/**
 * The service's image in this node's engine. Undefined if it is missing, and no pull brings it
 * now.
 */
async function inspectOrPull(
  work: ImageWork,
  service: ServicePlan,
): Promise<EngineImage | undefined> {
  const sources = work.sources;
  const image = imageOf(service.spec);
  const tag = withoutDigest(image);
  let found = await sources.inspect(image);
  if (!found && clusterImage(image)) found = await sources.inspect(tag);
  if (found || !mayPull(work, service)) return found;
  if (!pullsNow(work.request)) {
    work.lacking.add(tag);
    return undefined;
  }
  const pulled = await sources.pull(image, service.spec);
  if (!pulled.found) {
    work.warnings.add(
      `service ${service.name}: ${tag} cannot be read on this node (${pulled.failure?.message}), so any volumes of the image are recorded only once it runs`,
    );
  }
  return pulled.found;
}

/** Whether this node has the service's image, and the image has no health check. */
export async function lacksHealthCheck(
  { sources }: ImageWork,
  { spec }: ServicePlan,
): Promise<boolean> {
  const image = imageOf(spec);
  const found = await sources.inspect(image) ?? (await sources.pulled(image))?.found;
  if (!found) return false;
  // Docker writes a disabled check as `["NONE"]`.
  const [kind = "NONE"] = found.Config?.Healthcheck?.Test ?? [];
  return kind === "NONE";
}

/** Whether the plan may pull the service's image in order to read its volumes. */
export function mayPull({ request }: ImageWork, { spec }: ServicePlan): boolean {
  if (request.Resolve === "never") return false;
  return keepsAnonymousVolumes(spec) && keepsVolumes(spec) && !hasPolicyNever(spec);
}

/**
 * Whether an earlier deployment has read the same image, and no removed mount uncovers a volume.
 */
function hasNoNewVolumes(service: ServicePlan): boolean {
  const { spec, current } = service;
  if (!current || imageOf(spec) !== imageOf(current.Spec)) return false;
  // The volumes of several containers may still lack their names.
  if (!hasOneReplica(current.Spec) && getsNewContainers(service)) return false;
  if (hasComposeRules(current.Spec) !== hasComposeRules(spec)) return false;
  const isForced = spec.TaskTemplate?.ForceUpdate !== (current.Spec.TaskTemplate?.ForceUpdate ?? 0);
  if (isForced) return false;
  const paths = mountedPaths(spec);
  return mountedPaths(current.Spec).every((path) => paths.includes(path));
}

/**
 * Whether the image's volumes get lasting names. A service with `volumes_from` gets none, because a
 * volume of its own would hide the other service's volume at the same path.
 */
const keepsVolumes = (spec: ServiceSpec): boolean =>
  runsForever(spec) &&
  !sharingOf(spec.TaskTemplate?.ContainerSpec).some(({ key }) => key === "volumes_from");
