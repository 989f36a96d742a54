import {
  type EngineApi,
  engineCall,
  EngineError,
  jsonLines,
} from "@/src/adapters/docker/engine.ts";
import { IMAGE_REGISTRY } from "@/src/model/images/cluster_image.ts";

/** Lets the engine push the image `id` to the cluster. @throws EngineError */
export async function pushByEngine(
  engine: EngineApi,
  id: string,
  { name, tag }: { readonly name: string; readonly tag: string },
  signal: AbortSignal,
): Promise<void> {
  const repo = `${IMAGE_REGISTRY}/${name}`;
  await engineCall(engine, "POST", `/images/${id}/tag?${new URLSearchParams({ repo, tag })}`, {
    signal,
  });
  try {
    // The cluster's registry needs no login, but the engine requires this header.
    const headers = { "x-registry-auth": btoa("{}") };
    const path = `/images/${repo}/push?tag=${tag}`;
    const response = await engine.request("POST", path, { headers, signal });
    for await (const line of jsonLines(response, engine.socket)) {
      const { error, errorDetail } = line as { error?: string; errorDetail?: { message?: string } };
      const failure = errorDetail?.message || error;
      if (failure) throw new EngineError(500, failure);
    }
  } finally {
    // The tag would keep the image from `docker image prune`.
    await engineCall(engine, "DELETE", `/images/${repo}:${tag}?noprune=1`).catch(() => {});
  }
}
