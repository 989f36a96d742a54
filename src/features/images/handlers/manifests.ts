import { type ManifestParts, MAX_MANIFEST_BYTES, readManifest } from "../core/manifest.ts";
import type { PushedImage } from "../model/image.ts";
import { digestOf } from "@/src/base/digest.ts";
import { FleetError } from "@/src/base/errors.ts";
import { inOnePiece } from "@/src/base/one_piece.ts";
import { bodyOf, whole } from "./bytes.ts";
import { refusal } from "./errors.ts";
import type { RegistryParts } from "./ports.ts";
import { isDigest } from "@/src/model/images/cluster_image.ts";
import { withoutBuildTag } from "../model/build_tag.ts";

interface ManifestPath {
  readonly name: string;
  /** A tag or a digest. */
  readonly reference: string;
}

export async function getManifest(
  parts: RegistryParts,
  { method, signal }: Request,
  { name, reference }: ManifestPath,
): Promise<Response> {
  const { files, cluster } = parts;
  const image = `${name}${isDigest(reference) ? "@" : ":"}${reference}`;
  const found = await cluster.find(name, reference, signal);
  const isHere = found !== undefined && await files.size(found.Digest) !== undefined;
  if (!found || !isHere && await cluster.size(found.Digest, signal) === undefined) {
    return refusal(404, "MANIFEST_UNKNOWN", `no running node has image ${image}`);
  }
  const headers = {
    "content-type": found.MediaType,
    "content-length": String(found.Size),
    "docker-content-digest": found.Digest,
  };
  if (method === "HEAD") return new Response(null, { headers });
  const pieces = isHere ? files.read(found.Digest) : cluster.read(found.Digest, 0, signal);
  const bytes = await whole(pieces, MAX_MANIFEST_BYTES);
  return new Response(bytes, { headers });
}

export async function putManifest(
  parts: RegistryParts,
  request: Request,
  path: ManifestPath,
): Promise<Response> {
  const bytes = await whole(bodyOf(request), MAX_MANIFEST_BYTES);
  const type = request.headers.get("content-type") ?? "";
  try {
    const digest = await storeManifest(parts, path, bytes, type, request.signal);
    const headers = {
      location: `/v2/${path.name}/manifests/${digest}`,
      "docker-content-digest": digest,
    };
    return new Response(null, { status: 201, headers });
  } catch (error) {
    if (!(error instanceof MissingFileError)) throw error;
    return refusal(400, "MANIFEST_BLOB_UNKNOWN", error.message);
  }
}

/**
 * Stores a manifest unchanged, and returns its digest. The cluster must already have all files that
 * the manifest names.
 * @throws FleetError
 */
export async function storeManifest(
  parts: RegistryParts,
  { name, reference }: ManifestPath,
  bytes: Uint8Array<ArrayBuffer>,
  contentType: string,
  signal: AbortSignal,
): Promise<string> {
  const manifest = readManifest(bytes, contentType);
  const digest = await digestOf(bytes);
  if (isDigest(reference) && reference !== digest) {
    throw new FleetError("invalid", `the manifest has the digest ${digest}`);
  }
  const found = await collect(parts, name, manifest, signal);
  await parts.files.put(digest, inOnePiece(bytes));
  await parts.cluster.push({
    Name: name,
    Digest: digest,
    MediaType: manifest.mediaType,
    Size: bytes.length,
    ...(isDigest(reference) ? {} : { Tag: withoutBuildTag(reference) }),
    ...found,
  }, signal);
  return digest;
}

class MissingFileError extends FleetError {
  constructor(digest: string) {
    super("invalid", `push ${digest} before the manifest`);
  }
}

/**
 * Fetches the manifest's missing files from other nodes. Files can be missing on this node even
 * after a push, because the engine does not upload a file that any node already has. Returns the
 * image's blobs and manifests.
 * @throws MissingFileError if a file exists on no node
 */
async function collect(
  { files, cluster }: RegistryParts,
  name: string,
  { blobs, manifests }: ManifestParts,
  signal: AbortSignal,
): Promise<Pick<PushedImage, "Blobs" | "Manifests">> {
  const Manifests: string[] = [];
  const Blobs = [...blobs];
  // If an index entry is not a manifest that the cluster knows, treat the entry as a blob. This
  // happens for a build cache, whose index lists layers instead of manifests.
  for (const part of manifests) {
    if (await cluster.find(name, part.Digest, signal)) Manifests.push(part.Digest);
    else Blobs.push(part);
  }
  for (const { Digest } of Blobs) {
    if (await files.size(Digest) !== undefined) continue;
    if (await cluster.size(Digest, signal) === undefined) throw new MissingFileError(Digest);
    await files.put(Digest, cluster.read(Digest, 0, signal));
  }
  return { Blobs, Manifests };
}
