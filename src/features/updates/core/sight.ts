/** What a limited account sees of safe updates and newer images. */
import { perObject } from "@/src/base/per_object.ts";
import { ofStack, type Sight, type SightRules } from "@/src/model/access/sight.ts";
import { outsideImages } from "../newer_images/core/watched_services.ts";

const ownTags = perObject(({ visible }: Sight) =>
  new Set(outsideImages(visible).map(({ image }) => image))
);

export const sight: SightRules = {
  update: { show: ofStack(({ ID }) => ID) },
  tag: { show: (tag, sight) => ownTags(sight).has(tag.ID) ? tag : undefined },
};
