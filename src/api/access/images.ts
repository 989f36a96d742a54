import { FleetError } from "../../base/errors.ts";
import { clusterImage, clusterReference, IMAGE_REGISTRY, storedAs } from "../../model/image.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";
import { coversStack } from "../../model/user.ts";
import type { Person } from "../../model/user.ts";
import type { View } from "../../model/view.ts";
import { stackOf } from "./uses.ts";

/** Many host names lead to the loopback address, so the port identifies the cluster's registry. */
const REGISTRY = new RegExp(`^[^/]+:0*${IMAGE_REGISTRY.split(":")[1]}/`);
/** An id or a template can stand for any image on the node. */
const UNNAMED = /^(sha256:[0-9a-f]+|[0-9a-f]+)$|\{\{/;

function imagesOf(spec: ServiceSpec | undefined): string[] {
  const { Image = "", Mounts = [] } = spec?.TaskTemplate?.ContainerSpec ?? {};
  return [Image, ...Mounts.flatMap(({ Type, Source = "" }) => Type === "image" ? [Source] : [])]
    .map((image) => image.replace(REGISTRY, `${IMAGE_REGISTRY}/`));
}

/**
 * Refuses images that another stack has built, because they contain its code.
 * @throws FleetError forbidden
 */
export function checkImages(
  view: View,
  person: Person,
  spec: ServiceSpec,
  before: ServiceSpec | undefined,
): void {
  if (person.stacks === undefined) return;
  const had = new Set(imagesOf(before).map((image) => clusterImage(image)?.name ?? image));
  for (const image of new Set(imagesOf(spec))) {
    if (had.has(clusterImage(image)?.name ?? image)) continue;
    if (!UNNAMED.test(image) && isFree(view, person, stackOf(spec.Labels), image)) continue;
    throw new FleetError(
      "forbidden",
      `the image ${image} may belong to another stack: give the name and tag of an image of your own, or ask an administrator`,
    );
  }
}

/**
 * A stored image named `STACK/SERVICE` belongs to that stack. Any other stored image belongs to the
 * stacks that run it or can roll back to it.
 */
function isFree(view: View, person: Person, stack: string, image: string): boolean {
  const name = storedAs(image)?.name;
  if (name === undefined) return true;
  const [, builder] = /^([\w-]+)\/[^/]+$/.exec(clusterImage(image)?.name ?? "") ?? [];
  if (builder) {
    return coversStack(person, builder) || image.startsWith(`${clusterReference(stack)}/`);
  }
  const owners = [...view.all("service")].filter(({ Spec, PreviousSpec }) =>
    [Spec, PreviousSpec].flatMap(imagesOf).some((one) => clusterImage(one)?.name === name)
  ).map(({ Spec }) => stackOf(Spec.Labels)).filter(Boolean);
  return owners.length === 0 || owners.some((owner) => coversStack(person, owner));
}
