import { FleetError } from "@/src/base/errors.ts";
import type { Blob } from "../model/image.ts";
import { isDigest } from "@/src/model/images/cluster_image.ts";

/**
 * The manifest size limit, which other registries enforce too. A typical manifest is a few
 * kilobytes.
 */
export const MAX_MANIFEST_BYTES = 4 * 1024 * 1024;
/**
 * The maximum number of layers in an image, and also the maximum number of manifests in an index.
 * An index usually has two manifests per platform: the image and its attestation.
 */
const MAX_REFERENCES = 1_000;
/** An error repeats at most this many characters of the input. */
const MAX_SHOWN = 100;

const INDEX_TYPES: ReadonlySet<string> = new Set([
  "application/vnd.oci.image.index.v1+json",
  "application/vnd.docker.distribution.manifest.list.v2+json",
]);
const MANIFEST_TYPES: ReadonlySet<string> = new Set([
  "application/vnd.oci.image.manifest.v1+json",
  "application/vnd.docker.distribution.manifest.v2+json",
]);

/** The files and manifests that a manifest refers to. */
export interface ManifestParts {
  readonly mediaType: string;
  /** The image's configuration and layers, without duplicates. */
  readonly blobs: readonly Blob[];
  /** The manifests of an index. */
  readonly manifests: readonly Blob[];
}

/**
 * Extracts the list of files that a manifest refers to. The manifest itself is stored unchanged.
 * @throws FleetError invalid
 */
export function readManifest(bytes: Uint8Array, contentType: string): ManifestParts {
  let manifest: Record<string, unknown>;
  try {
    manifest = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes));
  } catch {
    throw new FleetError("invalid", "the manifest is not JSON");
  }
  if (typeof manifest !== "object" || manifest === null || Array.isArray(manifest)) {
    throw new FleetError("invalid", "the manifest is not a JSON object");
  }
  const type = contentType.split(";", 1)[0]!.trim();
  const mediaType = type !== "" && type !== "application/json"
    ? type
    : typeof manifest.mediaType === "string"
    ? manifest.mediaType
    : "";
  if (INDEX_TYPES.has(mediaType)) {
    const manifests = descriptors(manifest.manifests, "manifests");
    return { mediaType, blobs: [], manifests: onceEach(manifests) };
  }
  if (!MANIFEST_TYPES.has(mediaType)) {
    throw new FleetError(
      "invalid",
      `manifests of type "${
        mediaType.slice(0, MAX_SHOWN)
      }" are not supported: push the image with Docker 20.10 or newer`,
    );
  }
  const blobs = [
    ...descriptors([manifest.config], "config"),
    // Layers with `urls` (old Windows images) are stored elsewhere and not pushed.
    ...descriptors(
      (Array.isArray(manifest.layers) ? manifest.layers : []).filter((layer) =>
        !layer?.urls?.length
      ),
      "layers",
    ),
  ];
  return { mediaType, blobs: onceEach(blobs), manifests: [] };
}

const onceEach = (blobs: readonly Blob[]): Blob[] => [
  ...new Map(blobs.map((blob) => [blob.Digest, blob])).values(),
];

function descriptors(value: unknown, what: string): Blob[] {
  if (!Array.isArray(value) || value.length > MAX_REFERENCES) {
    throw new FleetError("invalid", `the manifest's ${what} are not a list of descriptors`);
  }
  return value.map((part) => {
    const { digest, size } = (part ?? {}) as { digest?: unknown; size?: unknown };
    const hasSize = Number.isSafeInteger(size) && (size as number) >= 0;
    if (typeof digest !== "string" || !isDigest(digest) || !hasSize) {
      throw new FleetError("invalid", `the manifest's ${what} have no valid digest and size`);
    }
    return { Digest: digest, Size: size as number };
  });
}
