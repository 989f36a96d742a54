import { nodeLevel } from "@/src/model/levels.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { recentImages } from "@/src/features/stacks/versions/model/rollback_parts.ts";
import type { NeededImages } from "../model/calls.ts";
import { imagesOfServices } from "./catalogue.ts";

/** When a node cleans up, and the images that its engine must keep. */
export function neededImages(view: View, nodeId: string): NeededImages {
  const [cluster, node] = [clusterOf(view), view.get("node", nodeId)];
  // A node before 0.3.0 may take a person's image for its own, so it cleans up only on request.
  const preset = node && nodeLevel(node, "kernel") >= 3 ? cluster?.DefaultImageCleanup : 0;
  const percent = cluster?.Policy?.ImageCleanup ?? preset ?? 0;
  if (percent === 0) return { percent, images: [] };
  return { percent, images: [...new Set([...imagesOfServices(view), ...recentImages(view)])] };
}
