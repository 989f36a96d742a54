/**
 * The names and labels that the objects of a stack get in the cluster. A compose file knows a
 * network or volume by its key, such as `data`; the cluster knows it by a name such as `shop_data`.
 */
import { FleetError } from "../../base/errors.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import { taggedImage } from "../../model/images/tagged_image.ts";
import type { ServiceEntry, StackFile } from "./stack_file.ts";
import { clusterReference } from "../../model/images/cluster_image.ts";
import { withoutDigest } from "../../model/images/image_digest.ts";

/**
 * Every object of a stack has this label, set to the stack's name. Docker's clients use it, too.
 */
export const STACK_LABEL = "com.docker.stack.namespace";
/** Service label that records the image as written in the file, before its digest is resolved. */
export const IMAGE_LABEL = "com.docker.stack.image";

/** Whether a service still runs the image from its compose file, rather than one set manually. */
export function runsLabelledImage({ Labels, TaskTemplate }: ServiceSpec): boolean {
  const label = Labels?.[IMAGE_LABEL];
  const runs = TaskTemplate?.ContainerSpec?.Image;
  if (!label || !runs) return true;
  return taggedImage(label) === (label.includes("@") ? runs : withoutDigest(runs));
}

/**
 * The name under which the cluster stores the image built for a service. It is based on the
 * service's `image`, or on `<stack>/<service>` if `image` is not set.
 */
export function builtImage(stack: string, service: string, { image }: ServiceEntry): string {
  return clusterReference(image ?? `${stack}/${service}`);
}

/** The name that Docker Compose gives a service's image in the engine. */
export const localImage = (stack: string, service: string, { image }: ServiceEntry): string =>
  image ?? `${stack}-${service}`.toLowerCase();

/**
 * Whether a service runs an image that the stack builds. The `build` section may belong to another
 * service that uses the same image.
 */
export function runsBuiltImage(entry: ServiceEntry, file: StackFile): boolean {
  if (entry.build !== undefined) return true;
  if (entry.image === undefined) return false;
  const image = taggedImage(entry.image);
  return Object.values(file.services)
    .some((other) => other.build && taggedImage(other.image ?? "") === image);
}

export const isStackName = (name: string): boolean => /^[a-zA-Z0-9][\w-]{0,62}$/.test(name);

/** @throws FleetError invalid */
export function checkStackName(name: string): void {
  if (!isStackName(name)) {
    throw new FleetError(
      "invalid",
      `invalid stack name: "${name}": it becomes part of the services' names, so letters, digits, - and _ only`,
    );
  }
}

/** Maps a network's key in the compose file to the network's name in the cluster. */
export function networkName(stack: string, key: string, file: StackFile): string {
  return nameOf(stack, key, file.networks[key]);
}

/**
 * Returns the name that an object from the compose file has in the cluster. An explicit `name` in
 * the file takes precedence. Otherwise the name is the object's key in the file, prefixed with the
 * stack's name unless the object is external.
 */
export function nameOf(
  stack: string,
  key: string,
  entry: { readonly name?: string; readonly external?: boolean } | undefined,
): string {
  return entry?.name ?? (entry?.external ? key : `${stack}_${key}`);
}

/** Normalizes a project's name as Docker Compose does: `My.App` becomes `myapp`. */
export function normalName(name: string): string {
  return name.toLowerCase().replace(/[^a-z0-9_-]/g, "").replace(/^[_-]+/, "");
}
