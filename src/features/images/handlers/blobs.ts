import { byteStream, upTo } from "./bytes.ts";
import { refusal } from "./errors.ts";
import type { RegistryParts } from "./ports.ts";

/** Answers a request for a file, or for a part of it. */
export async function getBlob(
  { files, cluster }: RegistryParts,
  { method, headers, signal }: Request,
  digest: string,
): Promise<Response> {
  if (method === "HEAD" && looksForManifest(headers)) {
    return refusal(404, "MANIFEST_UNKNOWN", `no running node has image ${digest}`);
  }
  const own = await files.size(digest);
  const size = own ?? await cluster.size(digest, signal);
  if (size === undefined) {
    return refusal(404, "BLOB_UNKNOWN", `no running node has ${digest}`);
  }
  const [, from, to] = /^bytes=(\d+)-(\d*)$/.exec(headers.get("range") ?? "") ?? [];
  const start = Number(from ?? 0);
  const end = Math.min(size, to ? Number(to) + 1 : size);
  // Accept an empty range at the end of the file, although HTTP forbids it. An engine that already
  // has all bytes asks for such a range, and a 416 would make it download the whole layer again.
  if (start > end) return refusal(416, "RANGE_INVALID", `the file has ${size} bytes`);
  const described = {
    status: from === undefined ? 200 : 206,
    headers: {
      "content-length": String(end - start),
      "content-type": "application/octet-stream",
      "docker-content-digest": digest,
      "accept-ranges": "bytes",
      ...(from === undefined ? {} : { "content-range": `bytes ${start}-${end - 1}/${size}` }),
    },
  };
  if (method === "HEAD") return new Response(null, described);
  const bytes = own === undefined
    ? upTo(cluster.read(digest, start, signal), end - start)
    : files.read(digest, start, end);
  return new Response(byteStream(bytes), described);
}

/**
 * Whether containerd is asking `/blobs` for a manifest that it did not find under `/manifests`.
 * Such a request must be refused, even if this node still has the manifest's file. Otherwise
 * containerd would record the file with the wrong media type, and could not run the image even
 * after a new push.
 */
function looksForManifest(headers: Headers): boolean {
  const accepted = headers.get("accept") ?? "";
  return accepted.includes("distribution.manifest.v2") && accepted.includes("image.index.v1");
}
