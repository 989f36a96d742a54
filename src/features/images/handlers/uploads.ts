import type { Blob } from "../model/image.ts";
import { bodyOf } from "./bytes.ts";
import { refusal } from "./errors.ts";
import type { RegistryParts } from "./ports.ts";
import { isDigest } from "@/src/model/images/cluster_image.ts";

/**
 * Uploads above this size are copied to another node while they are still arriving. Smaller files
 * are quick to copy, so they are copied after the push.
 */
const EARLY_BYTES = 8 * 1024 * 1024;
const MAX_EARLY_MS = 60 * 60_000;

interface UploadPath {
  readonly name: string;
  readonly id: string;
}

/** Begins an upload, unless the cluster has the file already. */
export async function beginUpload(
  parts: RegistryParts,
  request: Request,
  name: string,
): Promise<Response> {
  const { files, cluster } = parts;
  const { searchParams } = new URL(request.url);
  const mount = searchParams.get("mount") ?? "";
  if (isDigest(mount)) {
    const size = await files.size(mount) ?? await cluster.size(mount, request.signal);
    if (size !== undefined) return stored(name, mount);
  }
  const id = await files.begin();
  const digest = searchParams.get("digest");
  return digest === null
    ? new Response(null, { status: 202, headers: progress({ name, id }, 0) })
    : await endUpload(parts, request, { name, id }, digest);
}

/** Answers a request about an upload in progress. */
export async function continueUpload(
  parts: RegistryParts,
  request: Request,
  path: UploadPath,
): Promise<Response | undefined> {
  const { files } = parts;
  const size = files.uploaded(path.id);
  if (size === undefined) {
    return refusal(404, "BLOB_UPLOAD_UNKNOWN", "this upload has ended; begin a new one");
  }
  const [, from] = /^(\d+)-\d+$/.exec(request.headers.get("content-range") ?? "") ?? [];
  if (from !== undefined && Number(from) !== size) {
    return refusal(416, "RANGE_INVALID", `the upload continues at byte ${size}`);
  }
  switch (request.method) {
    case "GET":
      return new Response(null, { status: 204, headers: progress(path, size) });
    case "PATCH": {
      const now = await append(parts, bodyOf(request), path);
      return new Response(null, { status: 202, headers: progress(path, now) });
    }
    case "PUT": {
      const digest = new URL(request.url).searchParams.get("digest") ?? "";
      return await endUpload(parts, request, path, digest);
    }
    case "DELETE":
      await files.abandon(path.id);
      return new Response(null, { status: 204 });
  }
  return undefined;
}

async function endUpload(
  parts: RegistryParts,
  request: Request,
  path: UploadPath,
  digest: string,
): Promise<Response> {
  if (!isDigest(digest)) {
    return refusal(400, "DIGEST_INVALID", `"${digest}" is not a SHA-256 digest`);
  }
  await append(parts, bodyOf(request), path);
  await parts.files.finish(path.id, digest);
  return stored(path.name, digest);
}

/**
 * Stores a file in repository `name`, as if the engine had uploaded it.
 * @throws FleetError invalid if the bytes do not match `digest`
 */
export async function storeFile(
  parts: RegistryParts,
  name: string,
  bytes: AsyncIterable<Uint8Array>,
  digest?: string,
): Promise<Blob> {
  const id = await parts.files.begin();
  try {
    const Size = await append(parts, bytes, { name, id });
    return { Digest: await parts.files.finish(id, digest), Size };
  } finally {
    await parts.files.abandon(id);
  }
}

/**
 * Adds bytes to an upload, and returns its new size. A large upload is copied to other nodes while
 * it is still arriving.
 */
async function append(
  { files, cluster }: RegistryParts,
  bytes: AsyncIterable<Uint8Array>,
  { name, id }: UploadPath,
): Promise<number> {
  const early = { name, upload: id };
  const before = files.uploaded(id) ?? 0;
  async function* counted(): AsyncGenerator<Uint8Array> {
    let size = before;
    for await (const piece of bytes) {
      yield piece;
      const isLarge = size < EARLY_BYTES && size + piece.length >= EARLY_BYTES;
      size += piece.length;
      if (isLarge) void cluster.copyEarly(early, AbortSignal.timeout(MAX_EARLY_MS));
    }
  }
  return await files.append(id, counted());
}

function stored(name: string, digest: string): Response {
  const headers = { location: `/v2/${name}/blobs/${digest}`, "docker-content-digest": digest };
  return new Response(null, { status: 201, headers });
}

/**
 * Returns the response headers that report an upload's progress. Engines with the classic image
 * store need every one of these headers.
 */
function progress({ name, id }: UploadPath, size: number): Record<string, string> {
  return {
    location: `/v2/${name}/blobs/uploads/${id}`,
    "docker-upload-uuid": id,
    range: `0-${Math.max(0, size - 1)}`,
  };
}
