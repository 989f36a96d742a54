/** Decides whose build a stored image is, and whether a pushed image may stand in for another. */
import { clusterImage, clusterReference } from "@/src/model/images/cluster_image.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { keptVersions } from "./image_users.ts";

type Labels = Readonly<Record<string, string>> | undefined;

const stackOf = (labels: Labels): string => labels?.["com.docker.stack.namespace"] ?? "";
const imageOf = (spec?: ServiceSpec): string => spec?.TaskTemplate?.ContainerSpec?.Image ?? "";

/** Where `fleet image push` stores an image; undefined for a digest or an image of the cluster. */
export const pushedAs = (image: string): ReturnType<typeof clusterImage> =>
  image.includes("@") || clusterImage(image) ? undefined : clusterImage(clusterReference(image));

/**
 * Whether a service with these labels may run the pushed image of this name, when neither the
 * registry nor the node has the image. A registry's outage must not give it another stack's build,
 * nor a replacement for a public image.
 */
export function mayStandIn(view: View, image: string, labels: Labels): boolean {
  const own = stackOf(labels);
  if (own !== "" && builtFor(view, pushedAs(image))?.has(own) === false) return false;
  const name = pushedAs(image)?.name;
  return name !== undefined && [...view.all("service")].every(({ Spec, PreviousSpec }) => {
    const images = [imageOf(Spec), imageOf(PreviousSpec)];
    if (images.some((one) => one.startsWith(`${image}@`))) return false;
    const stack = stackOf(Spec.Labels);
    if (stack === "" || stack === own) return true;
    return !clusterReference(image).startsWith(`${clusterReference(stack)}/`) &&
      !images.some((one) => clusterImage(one)?.name === name);
  });
}

/**
 * The stacks that have built a stored image, or have a version with it. Undefined if no build of it
 * is known, as after a push.
 */
export function builtFor(
  view: View,
  stored: ReturnType<typeof clusterImage>,
): Set<string> | undefined {
  if (!stored) return undefined;
  const built = [...view.all("image")].filter(({ Name, Builds, Digest, Tags, Manifests }) =>
    Builds && Name === stored.name && [Digest, ...Tags, ...Manifests].includes(stored.reference)
  );
  if (built.length === 0) return undefined;
  const isBuilt = ({ Image }: { readonly Image: string }): boolean => {
    const { name, reference } = clusterImage(Image) ?? {};
    return name === stored.name && built.some(({ Digest }) => Digest === reference);
  };
  const versions = keptVersions(view).filter(({ Services }) => Services.some(isBuilt));
  return new Set(
    [...built.flatMap(({ Builds }) => Builds!), ...versions].map(({ Stack }) => Stack),
  );
}
