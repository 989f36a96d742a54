/** What a limited account sees of safe updates and newer images. */
import { perObject } from "../../../base/per_object.ts";
import { ofStack } from "../../../model/access/sight.ts";
import type { Sight, SightRules } from "../../../model/access/sight.ts";
import { outsideImages } from "../newer_images/core/watched_services.ts";

const ownTags = perObject(({ visible }: Sight) =>
  new Set(outsideImages(visible).map(({ image }) => image))
);

export const sight: SightRules = {
  update: { show: ofStack(({ ID }) => ID) },
  tag: { show: (tag, sight) => ownTags(sight).has(tag.ID) ? tag : undefined },
};
