/** Tells the advice on lost data which version of an app some older data needs. */
import type { StoredFeature } from "../objects.ts";
import type { View } from "../view.ts";

/** The kernel imports no feature, so it reads the versions of stacks through this hook. */
export interface VersionFeature extends StoredFeature {
  abandonedVersionAt?(view: View, stack: string, at: string): number | undefined;
}

/**
 * The number of the version that ran at the time `at`, if the stack has since gone back to older
 * images. Those may not understand the data of that time.
 */
export function abandonedVersionAt(view: View, stack: string, at: string): number | undefined {
  const features = view.features as readonly VersionFeature[];
  return features.find((feature) => feature.abandonedVersionAt)
    ?.abandonedVersionAt?.(view, stack, at);
}
