/**
 * Makes a deployment notice a new push to the cluster's registry. A plain name such as `shop/web`
 * puts no digest in the spec, so a container label has the digest of the last push.
 */
import { clusterImage, clusterReference } from "../../../model/images/cluster_image.ts";
import { PUSHED_LABEL, PUSHED_MOUNTS_LABEL } from "../../../model/images/pinned_image.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import { rulesOfServices } from "../rules.ts";

/** The digest that a tag of the cluster's registry points to; undefined if it lacks the tag. */
export type PushedDigest = (name: string, tag: string) => string | undefined;

const imageOf = (spec?: ServiceSpec): string => spec?.TaskTemplate?.ContainerSpec?.Image ?? "";
const labelledDigest = (spec?: ServiceSpec) =>
  spec?.TaskTemplate?.ContainerSpec?.Labels?.[PUSHED_LABEL];

/** The digest of the last push under this name. */
export function lastPush(image: string, pushed: PushedDigest | undefined): string | undefined {
  const stored = clusterImage(clusterReference(image));
  return stored && pushed?.(stored.name, stored.reference);
}

/** Labels the containers with the last pushes, so that another push or build replaces them. */
export const withLastPush = (
  spec: ServiceSpec,
  current: ServiceSpec | undefined,
  pushed: PushedDigest | undefined,
): ServiceSpec => withPushedMounts(withPushedImage(spec, current, pushed), current, pushed);

/** Labels the container with the digests of the images that it mounts (`type: image`). */
function withPushedMounts(
  spec: ServiceSpec,
  current: ServiceSpec | undefined,
  pushed: PushedDigest | undefined,
): ServiceSpec {
  const images = (spec.TaskTemplate?.ContainerSpec?.Mounts ?? [])
    .flatMap(({ Type, Source = "" }) => Type === "image" && !Source.includes("@") ? [Source] : []);
  if (images.length === 0 || rulesOfServices([spec]) !== "compose") return spec;
  // If the registry has none of the images any more, the running label stays, and so do the tasks.
  const digests = images.flatMap((image) => lastPush(image, pushed) ?? []).join(",") ||
    current?.TaskTemplate?.ContainerSpec?.Labels?.[PUSHED_MOUNTS_LABEL];
  return digests ? withLabel(spec, PUSHED_MOUNTS_LABEL, digests) : spec;
}

/** Labels the container with the digest of the image that it runs. */
function withPushedImage(
  spec: ServiceSpec,
  current: ServiceSpec | undefined,
  pushed: PushedDigest | undefined,
): ServiceSpec {
  const image = imageOf(spec);
  // No label is needed if the name has a digest, or names the cluster's registry explicitly.
  if (image.includes("@") || clusterImage(image)) return spec;
  // The removal of an image must not replace the tasks that still run it.
  const digest = lastPush(image, pushed) ??
    (image === imageOf(current) ? labelledDigest(current) : undefined);
  return digest === undefined ? spec : withLabel(spec, PUSHED_LABEL, digest);
}

function withLabel(spec: ServiceSpec, name: string, value: string): ServiceSpec {
  const container = spec.TaskTemplate?.ContainerSpec;
  const ContainerSpec = { ...container, Labels: { ...container?.Labels, [name]: value } };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
}

/** Warns, after each new push, that a node prefers a local image of the same name. */
export function pushWarnings(spec: ServiceSpec, current: ServiceSpec | undefined): string[] {
  if (labelledDigest(spec) === undefined || labelledDigest(spec) === labelledDigest(current)) {
    return [];
  }
  const image = imageOf(spec);
  const stored = clusterReference(image);
  return [
    `service ${spec.Name}: a node that has its own ${image} runs that one: write ${stored} to run the pushed image everywhere`,
  ];
}
