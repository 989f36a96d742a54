/**
 * Handles a registry that refuses to look up a tag because it has had too many requests (status
 * 429). Only a service that already runs the tag is accepted, and keeps its image.
 */
import { FleetError } from "../../base/errors.ts";
import { registryOf } from "./registry_login.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import { taggedImage } from "./tagged_image.ts";
import { withoutDigest } from "./image_digest.ts";

/**
 * Whether an engine's error is such a refusal. Only the text shows it: Docker's API has no status
 * for it, and containerd's image store drops the registry's error code.
 */
export const isPullLimit = (enginesWords: string): boolean =>
  /toomanyrequests|too many requests|error from registry: .*(rate limit|(rate|limit|quota) exceeded|retry-after)/i
    .test(enginesWords);

/**
 * Refuses a deployment. Nodes could not pull the image either, so the deployment would stop tasks
 * and start none. `otherWay` is further advice at the end of the message.
 */
export function pullLimitError(image: string, otherWay = ""): FleetError {
  const registry = registryOf(image);
  return new FleetError(
    "conflict",
    `${registry} has had too many requests (status 429) and does not serve ${image} now, so nothing was changed: try again later, or raise the limit with fleet registry login ${registry}${otherWay}`,
  );
}

/**
 * Returns `spec` with the image that the service already runs, and a warning that says so. Used
 * when the registry refuses to look up the tag. `running` is the service's present spec, if any.
 * @throws FleetError conflict unless the service already runs this tag
 */
export function withRunningImage(
  spec: ServiceSpec,
  running: ServiceSpec | undefined,
): { spec: ServiceSpec; warning: string } {
  const task = spec.TaskTemplate;
  const image = task?.ContainerSpec?.Image ?? "";
  const runningImage = running?.TaskTemplate?.ContainerSpec?.Image;
  if (!runningImage || taggedImage(withoutDigest(runningImage)) !== taggedImage(image)) {
    throw pullLimitError(
      image,
      "; if the nodes have the image, fleet service create and update take --no-resolve-image",
    );
  }
  const Platforms = running?.TaskTemplate?.Placement?.Platforms;
  const TaskTemplate = {
    ...task,
    ContainerSpec: { ...task?.ContainerSpec, Image: runningImage },
    ...(Platforms && { Placement: { ...task?.Placement, Platforms } }),
  };
  const reason = `${registryOf(image)} has had too many requests (status 429)`;
  return {
    spec: { ...spec, TaskTemplate },
    warning: `${reason}, so ${image} was not looked up: service ${spec.Name} keeps its image.`,
  };
}
