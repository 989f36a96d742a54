/**
 * Finds files in containerd's image store. containerd keeps each manifest and each compressed layer
 * in a file named after its digest, and never changes that file's content. The cluster needs images
 * in this same form.
 */
import type { PackedImage } from "../model/local_image.ts";
import { readPieces } from "./read_pieces.ts";
import { isDigest } from "@/src/model/images/cluster_image.ts";

/** The path that a file has, or would have, in the folder `store`. */
function blobPath(store: string, digest: string): string {
  if (!isDigest(digest)) throw new Error(`"${digest}" is not a digest`);
  return `${store}/blobs/${digest.replace(":", "/")}`;
}

/**
 * Opens the image whose manifest or index has this digest. `root` is containerd's data folder.
 * @throws Error if the image is not there
 */
export async function openPackedImage(root: string, digest: string): Promise<PackedImage> {
  const path = (file: string): string => blobPath(`${root}/io.containerd.content.v1.content`, file);
  const size = (file: string): Promise<number | undefined> =>
    Deno.stat(path(file)).then(({ size }) => size, () => undefined);
  if (await size(digest) === undefined) throw new Error(`${digest} is not in ${root}`);
  return {
    digest,
    size,
    read: async function* (file) {
      using opened = await Deno.open(path(file));
      yield* readPieces(opened);
    },
  };
}
