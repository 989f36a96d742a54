import { FleetError } from "@/src/base/errors.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { stackOf } from "@/src/core/access/uses.ts";
import {
  clusterImage,
  clusterReference,
  IMAGE_REGISTRY,
  storedAs,
} from "@/src/model/images/cluster_image.ts";
import { coversStack, type Person } from "@/src/model/access/person.ts";
import { isEngineTag } from "../model/engine_copy.ts";
import { otherStacks } from "@/src/core/access/other_stacks.ts";
import { builtFor } from "../model/stand_in.ts";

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
    if (before && imagesOf(before).includes(image)) continue;
    const builders = builtFor(view, storedAs(image));
    const isAllowed = builders
      ? [...builders].some((stack) => coversStack(person, stack))
      : had.has(clusterImage(image)?.name ?? image) ||
        !UNNAMED.test(image) && isFree(view, person, stackOf(spec.Labels), image);
    if (isAllowed) continue;
    throw new FleetError(
      "forbidden",
      `the image ${image} may belong to another stack: give the name and tag of an image of your own, or ask an administrator`,
    );
  }
}

/**
 * A stored image named `STACK/SERVICE` belongs to that stack. Any other stored image belongs to the
 * stacks that run it or can roll back to it. That includes `acme/web` if there is no stack `acme`.
 */
function isFree(view: View, person: Person, stack: string, image: string): boolean {
  const services = [...view.all("service")];
  if (isOthersBuild(view, person, image)) return false;
  const name = storedAs(image)?.name;
  if (name === undefined) return true;
  const isNamedFor = (one: string) => image.startsWith(`${clusterReference(one)}/`);
  const [, builder] = /^([\w-]+)\/[^/]+$/.exec(clusterImage(image)?.name ?? "") ?? [];
  if (builder) {
    if (coversStack(person, builder) || isNamedFor(stack)) return true;
    if (services.some(({ Spec }) => isNamedFor(stackOf(Spec.Labels)))) return false;
  }
  const owners = services.filter(({ Spec, PreviousSpec }) =>
    [Spec, PreviousSpec].flatMap(imagesOf).some((one) => clusterImage(one)?.name === name)
  ).map(({ Spec }) => stackOf(Spec.Labels)).filter(Boolean);
  if (owners.length > 0) return owners.some((owner) => coversStack(person, owner));
  // The first stack to use a name owns it. So the name must not be that of a removed stack's image,
  // a future build or a public image's copy.
  return !clusterImage(image) || (!builder && isPushed(view, name));
}

/** As under Compose, the engine knows a build as `STACK-SERVICE`, also while its stack is down. */
function isOthersBuild(view: View, person: Person, image: string): boolean {
  const local = image.replace(/^(docker\.io\/)?(library\/)?|[:@].*$/g, "");
  const owners = otherStacks(view, person).filter((stack) =>
    local.startsWith(`${stack.toLowerCase()}-`)
  );
  if (owners.length === 0) return false;
  const running = Array.from(view.all("service"), ({ Spec }) => clusterImage(imagesOf(Spec)[0]!));
  const stored = Array.from(view.all("image"), ({ Name }) => Name);
  return [...running.flatMap((found) => found?.name ?? []), ...stored].some((name) =>
    name.replace("/", "-") === local &&
    owners.some((stack) => name.startsWith(stack.toLowerCase()))
  );
}

/** Copies from other registries or from engines have no tags of a person. */
const isPushed = (view: View, name: string): boolean =>
  [...view.all("image")].some(({ Name, Tags }) => Name === name && !Tags.every(isEngineTag));
