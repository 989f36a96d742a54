import { clusterOf, type View } from "@/src/model/view.ts";
import type { NeededImages } from "../model/calls.ts";
import { imagesOfServices } from "./catalogue.ts";
import { imagesOfVersions } from "../model/image_users.ts";

/** When a node cleans up, and the images that its engine must keep. */
export function neededImages(view: View): NeededImages {
  const cluster = clusterOf(view);
  const percent = cluster?.Policy?.ImageCleanup ?? cluster?.DefaultImageCleanup ?? 0;
  if (percent === 0) return { percent, images: [] };
  const images = [...imagesOfServices(view), ...imagesOfVersions(view, "recent")];
  return { percent, images: [...new Set(images)] };
}
