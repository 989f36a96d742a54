import type { View } from "@/src/model/view.ts";
import { copyById } from "../model/engine_copy.ts";
import { isReachable } from "../model/stored_images.ts";
import { clusterImage, storedAs } from "@/src/model/images/cluster_image.ts";

/**
 * Finds the images from external registries that services run or can roll back to, but that no
 * running node stores. Maps each image to the pull credentials of its service. Images without a
 * digest are ignored. The result is empty while only one node is running. With `withIndexes`, the
 * result also has the stored multi-platform images, which may lack parts.
 */
export function missingImages(view: View, withIndexes = false): Map<string, string | undefined> {
  const missing = new Map<string, string | undefined>();
  const nodes = [...view.all("node")];
  if (nodes.filter(({ Status }) => Status.State === "ready").length < 2) return missing;
  const stored = new Set<string>();
  for (const image of view.all("image")) {
    if (withIndexes && image.Manifests.length > 0) continue;
    if (isReachable(view, image)) stored.add(`${image.Name}@${image.Digest}`);
  }
  for (const { Spec, PreviousSpec } of view.all("service")) {
    for (const spec of [Spec, PreviousSpec]) {
      const { Image = "", PullOptions } = spec?.TaskTemplate?.ContainerSpec ?? {};
      const copy = clusterImage(Image) ? undefined : storedAs(Image);
      if (!copy || stored.has(`${copy.name}@${copy.reference}`)) continue;
      const byId = copyById(view, Image);
      if (byId && isReachable(view, byId)) continue;
      missing.set(Image, missing.get(Image) ?? PullOptions?.RegistryAuth);
    }
  }
  return missing;
}
