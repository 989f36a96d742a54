/** Imports an image from containerd's image store. Its files are copied byte for byte. */
import { digestOf } from "@/src/base/digest.ts";
import { messageOf } from "@/src/base/errors.ts";
import { type ManifestParts, MAX_MANIFEST_BYTES, readManifest } from "../core/manifest.ts";
import { type ImportedLayers, type PackedImage, unreadableImage } from "../model/local_image.ts";
import { whole } from "./bytes.ts";
import { storeManifest } from "./manifests.ts";
import type { ImportTarget, RegistryParts } from "./ports.ts";
import { storeFile } from "./uploads.ts";

interface Manifest extends ManifestParts {
  readonly digest: string;
  readonly bytes: Uint8Array<ArrayBuffer>;
}

export async function importPacked(
  parts: RegistryParts,
  image: PackedImage,
  { name, tag }: ImportTarget,
  signal: AbortSignal,
): Promise<ImportedLayers> {
  const { files, cluster } = parts;
  const { top, listed } = await manifestsToStore(parts, image, signal).catch((error: unknown) => {
    signal.throwIfAborted();
    throw unreadableImage(messageOf(error));
  });
  const sent = new Set<string>();
  const layers = new Set<string>();
  for (const manifest of [...listed, top]) {
    for (const { Digest } of manifest.blobs) {
      if ((await files.size(Digest) ?? await cluster.size(Digest, signal)) !== undefined) continue;
      await storeFile(parts, name, fromEngine(image, Digest, signal), Digest);
      sent.add(Digest);
    }
    // The first file is the image's configuration.
    for (const { Digest } of manifest.blobs.slice(1)) layers.add(Digest);
    const reference = manifest === top ? tag : manifest.digest;
    await storeManifest(parts, { name, reference }, manifest.bytes, manifest.mediaType, signal);
  }
  const Sent = layers.intersection(sent).size;
  return { Sent, Known: layers.size - Sent, Digest: top.digest };
}

/**
 * Returns the manifest to tag (`top`) and, if it is an index, the manifests that it lists. After
 * pulling a multi-platform image, an engine has the index but only the layers of its own platform.
 * In that case, `top` is that platform's manifest, as in `docker push`.
 * @throws Error if the engine must decide what to push
 */
async function manifestsToStore(
  { cluster }: RegistryParts,
  image: PackedImage,
  signal: AbortSignal,
): Promise<{ readonly top: Manifest; readonly listed: readonly Manifest[] }> {
  const top = await completeManifest(image, image.digest);
  if (!top) throw new Error("layers of the image are missing");
  const listed: Manifest[] = [];
  for (const { Digest } of top.manifests) {
    const manifest = await completeManifest(image, Digest);
    if (manifest?.manifests.length) throw new Error("its index lists another index");
    if (manifest) listed.push(manifest);
  }
  if (listed.length === top.manifests.length) return { top, listed };
  const runnable = listed.filter((manifest) => !isAttestation(manifest));
  // Fall back to a single platform's manifest only if exactly one is runnable and the cluster does
  // not already have the whole index.
  if (runnable.length !== 1 || await cluster.size(top.digest, signal) !== undefined) {
    throw new Error("platforms of the image are missing");
  }
  return { top: runnable[0]!, listed: [] };
}

/** Reads a manifest or an index; undefined if the engine lacks it or one of its blobs. */
async function completeManifest(image: PackedImage, digest: string): Promise<Manifest | undefined> {
  if (await image.size(digest) === undefined) return undefined;
  const bytes = await whole(image.read(digest), MAX_MANIFEST_BYTES);
  if (await digestOf(bytes) !== digest) throw new Error(`${digest} is damaged`);
  const manifest = readManifest(bytes, "");
  for (const { Digest, Size } of manifest.blobs) {
    if (await image.size(Digest) !== Size) return undefined;
  }
  return { ...manifest, digest, bytes };
}

/** Whether the manifest is an attestation, such as provenance data, instead of a runnable image. */
const isAttestation = ({ bytes }: Manifest): boolean =>
  new TextDecoder().decode(bytes).includes('"application/vnd.in-toto+json"');

async function* fromEngine(
  image: PackedImage,
  digest: string,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  for await (const piece of image.read(digest)) {
    signal.throwIfAborted();
    yield piece;
  }
}
