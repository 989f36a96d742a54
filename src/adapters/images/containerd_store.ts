/**
 * Finds files in containerd's image store. It keeps each manifest and each compressed layer in a
 * file that is named after its digest, which is the form that the cluster needs. The content of
 * these files is never changed.
 */
import { isDigest } from "../../model/image.ts";
import type { PackedImage } from "../../model/local_image.ts";
import { readPieces } from "./read_pieces.ts";

/** The data folder of a containerd that runs as its own service. */
const SERVICE_ROOT = "/var/lib/containerd";
/** Maximum number of unfinished downloads that are searched for a manifest. */
const MAX_DOWNLOADS = 256;

/**
 * The two usual places of the store. `engineRoot` is the engine's data folder, which contains
 * containerd's if the engine starts containerd itself.
 */
const usualStores = (engineRoot: string): string[] =>
  [`${engineRoot}/containerd/daemon`, SERVICE_ROOT]
    .map((root) => `${root}/io.containerd.content.v1.content`);

/** The path that a file has, or would have, in the folder `store`. */
export function blobPath(store: string, digest: string): string {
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
      path,
      size,
      read: async function* (file) {
        using opened = await Deno.open(path(file));
        yield* readPieces(opened);
      },
    };
  }
  throw new Error(`${digest} is not in containerd's usual folders`);
}

/**
 * Returns the folder of the store that is downloading this manifest right now, if there is one.
 * containerd records each download in a file `ingest/ID/ref` before it sends the request.
 */
export async function storeDownloading(
  engineRoot: string,
  manifest: string,
): Promise<string | undefined> {
  for (const store of usualStores(engineRoot)) {
    const downloads = await Array.fromAsync(Deno.readDir(`${store}/ingest`)).catch(() => []);
    for (const { name } of downloads.slice(0, MAX_DOWNLOADS)) {
      const ref = await Deno.readTextFile(`${store}/ingest/${name}/ref`).catch(() => "");
      if (ref.endsWith(manifest)) return store;
    }
  }
  return undefined;
}
