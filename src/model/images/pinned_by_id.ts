import { digestIn } from "./image_digest.ts";
import { repositoryOf } from "./registry_login.ts";

/**
 * Whether the engine's image `found` is `image`, which has an id in the place of its digest. The
 * classic store finds no image under such a name. An id alone could mean any image on the node, so
 * the image must also have a tag in that repository.
 */
export function isPinnedById(
  image: string,
  found: { readonly Id?: string; readonly RepoTags?: readonly string[] | null },
): boolean {
  const wanted = repositoryOf(image);
  const isOfRepository = (tag: string): boolean => {
    const { registry, name } = repositoryOf(tag);
    return registry === wanted.registry && name === wanted.name;
  };
  return found.Id === digestIn(image) && (found.RepoTags ?? []).some(isOfRepository);
}
