/** Imports an image from the classic image store, whose layers must be compressed first. */
import { inOnePiece } from "@/src/base/one_piece.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { MAX_MANIFEST_BYTES, readManifest } from "../core/manifest.ts";
import type { Blob } from "../model/image.ts";
import type { ImportedLayers, LocalImage } from "../model/local_image.ts";
import { whole } from "./bytes.ts";
import { storeManifest } from "./manifests.ts";
import type { ImageFiles, ImportTarget, RegistryParts } from "./ports.ts";
import { storeFile } from "./uploads.ts";
import { withoutBuildTag } from "../model/build_tag.ts";

/**
 * Maximum number of an image's layers to pack concurrently. Each layer needs its own process, which
 * uses about 125 MiB of memory for a layer of 5 GB, and 200 MiB for a layer of 100,000 files.
 */
const MAX_PACKING = 3;
const MANIFEST_TYPE = "application/vnd.docker.distribution.manifest.v2+json";
const CONFIG_TYPE = "application/vnd.docker.container.image.v1+json";
const LAYER_TYPE = "application/vnd.docker.image.rootfs.diff.tar.gzip";

export async function importClassic(
  parts: RegistryParts,
  image: LocalImage,
  { name, tag }: ImportTarget,
  signal: AbortSignal,
): Promise<ImportedLayers> {
  // An image can contain the same layer twice.
  const layers = [...new Map(image.layers.map((layer) => [layer.id, layer])).values()];
  const blobs = new Map<string, Blob>();
  const current = await currentFiles(parts, { name, tag }, signal);
  const failed = new AbortController();
  const stopped = AbortSignal.any([signal, failed.signal]);
  let sent = 0;
  // An error aborts the other layers, and the import waits until they have ended.
  await runPool(layers, { limit: MAX_PACKING, signal: stopped }, async (layer) => {
    try {
      const kept = layer.knownAs.filter((digest) => current.has(digest));
      const known = await findStored(parts, [...kept, ...layer.knownAs], current, stopped);
      const blob = known ?? await storeFile(parts, name, layer.pack(stopped));
      if (!known) sent++;
      // `remember` sets which compressed version of the layer later imports prefer. If `blob` was
      // picked only because the tag's current image has it, leave the preference unchanged: other
      // images may use the preferred version.
      layer.remember(kept.includes(blob.Digest) ? layer.knownAs[0]! : blob.Digest);
      blobs.set(layer.id, blob);
    } catch (error) {
      failed.abort(error);
    }
  });
  stopped.throwIfAborted();
  await parts.files.put(image.id, inOnePiece(image.config));
  const manifest = manifestOf(image, image.layers.map(({ id }) => blobs.get(id)!));
  const Digest = await storeManifest(
    parts,
    { name, reference: tag },
    manifest,
    MANIFEST_TYPE,
    signal,
  );
  return { Sent: sent, Known: blobs.size - sent, Digest };
}

/**
 * Returns the files of the image that the tag currently points to, as sizes by digest, so that the
 * import can reuse them.
 *
 * The cluster can hold two versions of a layer: one compressed by fleet, the
 * other by the engine. Switching versions would give an unchanged image a new digest, and its tasks
 * would be replaced.
 */
async function currentFiles(
  { files, cluster }: RegistryParts,
  { name, tag }: ImportTarget,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, number>> {
  try {
    const found = await cluster.find(name, withoutBuildTag(tag), signal);
    if (!found) return new Map();
    const isHere = await files.size(found.Digest) !== undefined;
    const bytes = isHere ? files.read(found.Digest) : cluster.read(found.Digest, 0, signal);
    const { blobs } = readManifest(await whole(bytes, MAX_MANIFEST_BYTES), found.MediaType);
    return new Map(blobs.map(({ Digest, Size }) => [Digest, Size]));
  } catch {
    // Ignore the error, so that an import can still replace an image that is lost or that this node
    // may not read.
    return new Map();
  }
}

/**
 * Returns the digest and size of the first file in `digests` that the cluster has. The size goes
 * into the new manifest, so it must not be taken from a truncated copy on this node's disk.
 */
async function findStored(
  { files, cluster }: RegistryParts,
  digests: readonly string[],
  current: ReadonlyMap<string, number>,
  signal: AbortSignal,
): Promise<Blob | undefined> {
  for (const Digest of digests) {
    const own = await files.size(Digest);
    if (own !== undefined && own === current.get(Digest)) return { Digest, Size: own };
    const recorded = await cluster.size(Digest, signal);
    if (recorded !== undefined) return { Digest, Size: recorded };
    if (own !== undefined && await isIntact(files, Digest)) return { Digest, Size: own };
  }
  return undefined;
}

/** Reads a whole file, which checks it against its digest. */
async function isIntact(files: ImageFiles, digest: string): Promise<boolean> {
  try {
    for await (const _ of files.read(digest));
    return true;
  } catch {
    return false;
  }
}

/**
 * Builds a manifest that is byte for byte the same as the engine's. An image that the engine pushed
 * earlier therefore keeps its digest when it is imported, and tasks that run the image are not
 * replaced.
 */
function manifestOf({ id, config }: LocalImage, layers: readonly Blob[]): Uint8Array<ArrayBuffer> {
  const manifest = {
    schemaVersion: 2,
    mediaType: MANIFEST_TYPE,
    config: { mediaType: CONFIG_TYPE, size: config.length, digest: id },
    layers: layers.map(({ Size, Digest }) => ({
      mediaType: LAYER_TYPE,
      size: Size,
      digest: Digest,
    })),
  };
  return new TextEncoder().encode(JSON.stringify(manifest, undefined, 3));
}
