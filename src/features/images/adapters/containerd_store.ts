/**
 * Finds files in containerd's image store. containerd keeps each manifest and each compressed layer
 * in a file named after its digest, and never changes that file's content. The cluster needs images
 * in this same form.
 */
import type { PackedImage } from "../model/local_image.ts";
import { readPieces } from "./read_pieces.ts";
import { isDigest } from "../../../model/cluster_image.ts";

/** The data folder of a containerd that runs as its own service. */
const SERVICE_ROOT = "/var/lib/containerd";

/**
 * The two usual locations of containerd's store. If the engine starts containerd itself, the store
 * is inside `engineRoot`, the engine's data folder. Otherwise it is under {@link SERVICE_ROOT}.
 */
const usualStores = (engineRoot: string): string[] =>
  [`${engineRoot}/containerd/daemon`, SERVICE_ROOT]
    .map((root) => `${root}/io.containerd.content.v1.content`);

/** The path that a file has, or would have, in the folder `store`. */
function blobPath(store: string, digest: string): string {
  if (!isDigest(digest)) throw new Error(`"${digest}" is not a digest`);
  return `${store}/blobs/${digest.replace(":", "/")}`;
}

/**
 * Opens the image whose manifest or index has this digest.
 * @throws Error if the image is in neither of the usual places
 */
export async function openPackedImage(engineRoot: string, digest: string): Promise<PackedImage> {
  for (const store of usualStores(engineRoot)) {
    const path = (file: string): string => blobPath(store, file);
    const size = (file: string): Promise<number | undefined> =>
      Deno.stat(path(file)).then(({ size }) => size, () => undefined);
    if (await size(digest) === undefined) continue;
    return {
      digest,
      size,
      read: async function* (file) {
        using opened = await Deno.open(path(file));
        yield* readPieces(opened);
      },
    };
  }
  throw new Error(`${digest} is not in containerd's usual folders`);
}
