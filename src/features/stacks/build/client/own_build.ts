/**
 * Finds a project's own build in the cluster's registry. Two projects with the same `image:` store
 * their builds under one tag, and must not run each other's.
 */
import { type ApiClient, ApiError } from "@/src/client/client.ts";
import type { ListedImage } from "@/src/features/images/model/image.ts";
import { builtImage } from "@/src/core/stack/naming.ts";
import type { ServiceEntry } from "@/src/core/stack/stack_file.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import type { Distribution } from "@/src/model/images/pinned_image.ts";
import type { BuiltImages } from "../../request/request.model.ts";

/**
 * The name of this project's build of a service in the cluster. That is usually the service's tag.
 * If another project's build has taken the tag, it is this project's last build or else the running
 * image, each with its digest. Undefined if the project has neither.
 */
export async function ownBuild(
  cluster: ApiClient,
  stack: string,
  services: Readonly<Record<string, ServiceEntry>>,
  { key, running }: { readonly key: string; readonly running?: string | undefined },
): Promise<string | undefined> {
  const clusterTag = taggedImage(builtImage(stack, key, services[key]!));
  if (!sharesName(services[key]!)) return clusterTag;
  const tag = clusterImage(clusterTag)?.reference ?? "";
  const images = (await cluster.get<ListedImage[]>("/fleet/images"))
    .filter(({ Name }) => clusterTag.startsWith(`${Name}:`));
  // An image's `Builds` lists the projects that have built it.
  const lastOwnBuild = images.find(({ Builds }) =>
    Builds?.some(({ Stack, Tags }) => Stack === stack && Tags.includes(tag))
  );
  const underTag = images.find(({ Tags }) => Tags.includes(tag));
  if (!underTag || underTag === lastOwnBuild) return clusterTag;
  const isRunByProject = Object.keys(services).some((service) =>
    underTag.Services.includes(stackService(stack, service))
  );
  // Another project has built the image, but this one runs it already and has no build of its own.
  if (underTag.Builds && isRunByProject && !lastOwnBuild) return clusterTag;
  // An image without `Builds`, as after a push, counts as this project's, unless only other
  // services run it.
  if (!underTag.Builds && (isRunByProject || underTag.Services.length === 0)) return clusterTag;
  return lastOwnBuild ? `${clusterTag}@${lastOwnBuild.Digest}` : running;
}

/** Whether other projects can store their builds under the same name. */
export const sharesName = ({ image }: ServiceEntry): boolean =>
  image !== undefined && !clusterImage(image);

export type StoredImage = BuiltImages[string];

/**
 * The digest and the platforms of the image with this tag in the cluster, if there is one. A
 * deployment sends both to the manager, so that all nodes run exactly that image.
 */
export async function storedImage(
  client: ApiClient,
  image: string,
): Promise<StoredImage | undefined> {
  return await describeImage(client, image).catch((error) => {
    // Engines pass a registry's "not found" on with several statuses.
    if (!(error instanceof ApiError)) throw error;
    return undefined;
  });
}

/** @throws ApiError if the cluster lacks the image */
export async function describeImage(client: ApiClient, image: string): Promise<StoredImage> {
  const { Descriptor, Platforms } = await client.get<Distribution>(`/distribution/${image}/json`);
  return { Descriptor: { digest: Descriptor?.digest ?? "" }, Platforms: Platforms ?? [] };
}
