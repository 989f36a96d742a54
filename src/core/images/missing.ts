import { clusterImage, storedAs } from "../../model/image.ts";
import type { View } from "../../model/view.ts";
import { isReachable } from "./catalogue.ts";

/**
 * Images of other registries that services run or can roll back to, and that no running node
 * stores, each with the login that came with its service. Only images with a digest count. Empty
 * while the cluster cannot keep copies: it has one running node, or a manager that does not know
 * images.
 */
export function missingImages(view: View): Map<string, string | undefined> {
  const missing = new Map<string, string | undefined>();
  const nodes = [...view.all("node")];
  if (nodes.filter(({ Status }) => Status.State === "ready").length < 2) return missing;
  if (nodes.some(({ Role, Description }) => Role === "manager" && !Description?.Images)) {
    return missing;
  }
  const stored = new Set<string>();
  for (const image of view.all("image")) {
    if (isReachable(view, image)) stored.add(`${image.Name}@${image.Digest}`);
  }
  for (const { Spec, PreviousSpec } of view.all("service")) {
    for (const spec of [Spec, PreviousSpec]) {
      const { Image = "", PullOptions } = spec?.TaskTemplate?.ContainerSpec ?? {};
      const copy = clusterImage(Image) ? undefined : storedAs(Image);
      if (!copy || stored.has(`${copy.name}@${copy.reference}`)) continue;
      missing.set(Image, missing.get(Image) ?? PullOptions?.RegistryAuth);
    }
  }
  return missing;
}
