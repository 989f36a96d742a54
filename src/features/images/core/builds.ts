/** All projects with the same `image:` store their builds under one tag. This keeps them apart. */
import type { ControlContext } from "@/src/core/control/context.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import { managerBelow } from "@/src/model/levels.ts";
import type { View } from "@/src/model/view.ts";
import { keptParts } from "@/src/features/stacks/versions/model/rollback_parts.ts";

/** Of the projects of one image, and of the tags of each. The oldest make room. */
const MAX_BUILDS = 100;

export interface BuildNote {
  readonly stack: string;
  readonly name: string;
  readonly tag: string;
  readonly digest: string;
}

export const managersKnowBuilds = (view: View): boolean => !managerBelow(view, "images", 5);

export function recordBuild({ tx }: ControlContext, { stack, name, tag, digest }: BuildNote): null {
  for (const image of [...tx.all("image")].filter(({ Name }) => Name === name)) {
    const [{ Builds = [] }, isLast] = [image, image.Digest === digest];
    const had = Builds.find(({ Stack }) => Stack === stack)?.Tags ?? [];
    if (had.includes(tag) === isLast) continue;
    const Tags = isLast ? [...had, tag].slice(-MAX_BUILDS) : had.filter((one) => one !== tag);
    const others = Builds.filter(({ Stack }) => Stack !== stack);
    tx.update("image", {
      ...image,
      Builds: [...others, { Stack: stack, Tags }].slice(-MAX_BUILDS),
    });
  }
  return null;
}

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
  const versions = [...keptParts(view)].filter(({ Services }) => Services.some(isBuilt));
  return new Set(
    [...built.flatMap(({ Builds }) => Builds!), ...versions].map(({ Stack }) => Stack),
  );
}
