/** Tells whether other nodes could get a service's image without the node that runs it. */
import { settingsOf } from "@/src/model/containers/container_settings.ts";
import { clusterImage, clusterReference, storedAs } from "@/src/model/images/cluster_image.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { copyById, isEngineTag } from "./engine_copy.ts";
import type { Image } from "./image.ts";

/**
 * `unproven`: the cluster has no copy, and nothing shows that a registry serves the image. It may be
 * one that only the node's engine has.
 */
type Availability = "available" | "unproven" | "unavailable";

export function imageWithout(view: View, service: Service, deadId: string): Availability {
  const { ContainerSpec: container, Placement } = service.Spec.TaskTemplate ?? {};
  const reference = container?.Image ?? "";
  const stored = storedAs(reference);
  if (!stored) {
    // Without a digest, the image is an engine's own if it is named by its id or is never pulled.
    if (reference.startsWith("sha256:") || settingsOf(container).pull_policy === "never") {
      return "unavailable";
    }
    const pushed = storedImage(view, clusterImage(clusterReference(reference)));
    return isKeptElsewhere(view, pushed, deadId) ? "available" : "unproven";
  }
  const image = storedImage(view, stored) ?? copyById(view, reference);
  if (clusterImage(reference) || image?.Tags.some(isEngineTag)) {
    return isKeptElsewhere(view, image, deadId) ? "available" : "unavailable";
  }
  // Only a registry gives the cluster such a copy, or a spec its platforms.
  return image || Placement?.Platforms?.length ? "available" : "unproven";
}

/** False if it is certain that no other node can get the image. */
export const hasImageElsewhere = (view: View, service: Service, deadId: string): boolean =>
  imageWithout(view, service, deadId) !== "unavailable";

function storedImage(view: View, place: ReturnType<typeof storedAs>): Image | undefined {
  return place &&
    Iterator.from(view.all("image")).find(({ Name, Digest, Tags }) =>
      Name === place.name && (Digest === place.reference || Tags.includes(place.reference))
    );
}

function isKeptElsewhere(view: View, image: Image | undefined, deadId: string): boolean {
  const keepers = (image?.Nodes ?? []).flatMap((id) => view.get("node", id) ?? []);
  return keepers.some(({ ID, Status }) => ID !== deadId && Status.State !== "down");
}
