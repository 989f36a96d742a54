import { Hono } from "hono";
import { getBlob } from "../handlers/blobs.ts";
import { failure, refusal } from "../handlers/errors.ts";
import { importImage, noteBuild } from "../handlers/import.ts";
import { getManifest, putManifest } from "../handlers/manifests.ts";
import { type RegistryPath, registryPath } from "../handlers/paths.ts";
import type { RegistryParts } from "../handlers/ports.ts";
import { beginUpload, continueUpload } from "../handlers/uploads.ts";

/**
 * Serves the registry protocol (version 2), which this node's engine uses to push images to the
 * cluster and to pull them. Files that this node lacks are fetched from other nodes.
 */
export function registryApp(parts: RegistryParts): Hono {
  const app = new Hono();
  app.onError((error, c) => failure(error, !["GET", "HEAD"].includes(c.req.method)));
  app.all("*", async (c) => {
    const path = registryPath(new URL(c.req.url).pathname);
    if (!path) return refusal(404, "UNSUPPORTED", "the cluster's registry has no such path");
    return await answer(parts, c.req.raw, path) ??
      refusal(405, "UNSUPPORTED", `${c.req.method} is not supported here`);
  });
  return app;
}

async function answer(
  parts: RegistryParts,
  request: Request,
  path: RegistryPath,
): Promise<Response | undefined> {
  const { method, signal } = request;
  const isRead = method === "GET" || method === "HEAD";
  switch (path.kind) {
    case "base":
      return Response.json({});
    case "tags":
      return Response.json({
        name: path.name,
        tags: await parts.cluster.tags(path.name, signal),
      });
    case "blob":
      return isRead ? await getBlob(parts, request, path.digest) : undefined;
    case "uploads":
      return method === "POST" ? await beginUpload(parts, request, path.name) : undefined;
    case "upload":
      return await continueUpload(parts, request, path);
    case "import":
      return method === "POST" ? importImage(parts, path, signal) : undefined;
    case "built":
      return method === "POST" ? await noteBuild(parts, path, request) : undefined;
    case "manifest":
      if (isRead) return await getManifest(parts, request, path);
      if (method === "PUT") return await putManifest(parts, request, path);
      if (method !== "DELETE") return undefined;
      await parts.cluster.remove(path.name, path.reference, signal);
      return new Response(null, { status: 202 });
  }
}
