import { clusterImage } from "@/src/model/images/cluster_image.ts";
import type { View } from "@/src/model/view.ts";
import { keptVersions } from "./image_users.ts";

/**
 * The stacks that have built a stored image, or have a version with it. Undefined if no build of it
 * is known, as after a push.
 */
export function builtFor(
  view: View,
  stored: ReturnType<typeof clusterImage>,
): Set<string> | undefined {
  if (!stored) return undefined;
  const built = [...view.all("image")].filter(({ Name, Builds, Digest, Tags, Manifests }) =>
    Builds && Name === stored.name && [Digest, ...Tags, ...Manifests].includes(stored.reference)
  );
  if (built.length === 0) return undefined;
  const isBuilt = ({ Image }: { readonly Image: string }): boolean => {
    const { name, reference } = clusterImage(Image) ?? {};
    return name === stored.name && built.some(({ Digest }) => Digest === reference);
  };
  const versions = keptVersions(view).filter(({ Services }) => Services.some(isBuilt));
  return new Set(
    [...built.flatMap(({ Builds }) => Builds!), ...versions].map(({ Stack }) => Stack),
  );
}
