/** What a limited account sees of the cluster's images. */
import { perObject } from "@/src/base/per_object.ts";
import type { Sight, SightRules } from "@/src/model/access/sight.ts";
import type { Image } from "../model/image.ts";
import { usedImages } from "./catalogue.ts";

export const sight: SightRules = { image: { show: showImage } };

const usersByImage = perObject(({ whole }: Sight) => usedImages(whole));

/** Shows the images that the person's stacks have built or run. */
function showImage(image: Image, sight: Sight): Image | undefined {
  const { visible, owns } = sight;
  const ownBuilds = image.Builds?.filter(({ Stack }) => owns(Stack));
  const [, builder = ""] = /^([\w-]+)\/[^/]+$/.exec(image.Name) ?? [];
  const isBuilt = ownBuilds ? ownBuilds.length > 0 : visible.get("stack", builder) !== undefined;
  const isRun = usersByImage(sight).get(image.ID)?.some((name) => visible.byName("service", name));
  if (!isBuilt && !isRun) return undefined;
  return ownBuilds ? { ...image, Builds: ownBuilds } : image;
}
