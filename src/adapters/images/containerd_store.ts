/**
 * Reads images straight from the files of containerd's image store. It keeps each manifest and each
 * compressed layer in a file that is named after its digest, which is the form that the cluster
 * needs. The content of these files is never changed.
 */
import { isDigest } from "../../model/image.ts";
import type { PackedImage } from "../../model/local_image.ts";
import { readPieces } from "./read_pieces.ts";

const BLOBS = "io.containerd.content.v1.content/blobs";
/** The data folder of a containerd that runs as its own service. */
const SERVICE_ROOT = "/var/lib/containerd";

/**
 * Opens the image whose manifest or index has this digest. `engineRoot` is the engine's data
 * folder, which contains containerd's if the engine starts containerd itself.
 * @throws Error if containerd's data folder is in neither of the two usual places
 */
export async function openPackedImage(engineRoot: string, digest: string): Promise<PackedImage> {
  for (const root of [`${engineRoot}/containerd/daemon`, SERVICE_ROOT]) {
    const pathOf = (file: string): string => {
      if (!isDigest(file)) throw new Error(`"${file}" is not a digest`);
      return `${root}/${BLOBS}/${file.replace(":", "/")}`;
    };
    const size = (file: string): Promise<number | undefined> =>
      Deno.stat(pathOf(file)).then(({ size }) => size, () => undefined);
    if (await size(digest) === undefined) continue;
    return {
      digest,
      path: pathOf,
      size,
      read: async function* (file) {
        using opened = await Deno.open(pathOf(file));
        yield* readPieces(opened);
      },
    };
  }
  throw new Error(`${digest} is not in containerd's usual folders`);
}
