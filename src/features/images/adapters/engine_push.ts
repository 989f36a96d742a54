import { type EngineApi, engineCall, jsonLines } from "@/src/adapters/docker/engine.ts";
import { EngineError } from "@/src/adapters/docker/engine_error.ts";
import { IMAGE_REGISTRY } from "@/src/model/images/cluster_image.ts";

/** A place in the cluster's registry. */
interface Target {
  readonly name: string;
  readonly tag: string;
}

/** Gives the engine's image `id` the name of that place. @throws EngineError */
export async function nameInEngine(
  engine: EngineApi,
  id: string,
  { name, tag }: Target,
  signal: AbortSignal,
): Promise<void> {
  const query = new URLSearchParams({ repo: `${IMAGE_REGISTRY}/${name}`, tag });
  await engineCall(engine, "POST", `/images/${id}/tag?${query}`, { signal });
}

/**
 * Removes that name, which would keep the image from `docker image prune`. An image's last name needs
 * `force` while a container uses it.
 */
export async function unnameInEngine(engine: EngineApi, { name, tag }: Target): Promise<void> {
  const path = `/images/${IMAGE_REGISTRY}/${name}:${tag}?noprune=1&force=1`;
  await engineCall(engine, "DELETE", path).catch(() => {});
}

/** Lets the engine push the image `id` to the cluster. @throws EngineError */
export async function pushByEngine(
  engine: EngineApi,
  id: string,
  target: Target,
  signal: AbortSignal,
): Promise<void> {
  await nameInEngine(engine, id, target, signal);
  try {
    // The cluster's registry needs no login, but the engine requires this header.
    const headers = { "x-registry-auth": btoa("{}") };
    const path = `/images/${IMAGE_REGISTRY}/${target.name}/push?tag=${target.tag}`;
    const response = await engine.request("POST", path, { headers, signal });
    for await (const line of jsonLines(response, engine.socket)) {
      const { error, errorDetail } = line as { error?: string; errorDetail?: { message?: string } };
      const failure = errorDetail?.message || error;
      if (failure) throw new EngineError(500, failure);
    }
  } finally {
    await unnameInEngine(engine, target);
  }
}
