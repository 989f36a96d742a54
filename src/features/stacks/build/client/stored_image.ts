/**
 * Asks the cluster for the digest and the platforms of an image in its registry. A deployment sends
 * both to the manager, so that all nodes run exactly that image.
 */
import { type ApiClient, ApiError } from "@/src/client/client.ts";
import type { Distribution } from "@/src/model/images/pinned_image.ts";
import type { BuiltImages } from "../../request/request.model.ts";

export type StoredImage = BuiltImages[string];

/** The image with this tag in the cluster, if there is one. */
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
