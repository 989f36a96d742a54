/** Answers a manager's question whether this node can get an image, and which volumes it declares. */
import { type EngineApi, engineFind, engineGet } from "@/src/adapters/docker/engine.ts";
import { EngineError } from "@/src/adapters/docker/engine_error.ts";
import { FleetError } from "@/src/base/errors.ts";
import { copyOf } from "@/src/model/images/cluster_image.ts";
import { digestIn } from "@/src/model/images/image_digest.ts";
import { isPinnedById } from "@/src/model/images/pinned_by_id.ts";
import { isImageReference } from "@/src/model/images/image_reference.ts";
import { LOOKUP_MS } from "@/src/model/images/pinned_image.ts";
import { pullProblem } from "@/src/model/images/pull_problem.ts";
import type { ImagePlace } from "./model/engine_image_calls.ts";

/**
 * Says where this node can get an image: `here` in its engine, from its `registry`, or `nowhere`.
 * `refused` means that the registry wants a login, which this lookup never sends. Without
 * `asksRegistry`, only the engine is asked.
 * @throws FleetError invalid if `image` is no name of an image
 */
export async function findImage(
  engine: EngineApi,
  { image, asksRegistry }: { readonly image: string; readonly asksRegistry: boolean },
  signal: AbortSignal,
): Promise<ImagePlace> {
  if (!isImageReference(image)) throw new FleetError("invalid", "that is no name of an image");
  for (const name of new Set([image, copyOf(image) ?? image])) {
    if (await engineFind(engine, `/images/${name}/json`, signal)) return "here";
  }
  const id = digestIn(image);
  const byId = id && await engineFind<{ Id: string }>(engine, `/images/${id}/json`, signal);
  if (byId && isPinnedById(image, byId)) return "here";
  if (!asksRegistry) return "nowhere";
  const limit = AbortSignal.any([signal, AbortSignal.timeout(LOOKUP_MS.leader)]);
  try {
    await engineGet(engine, `/distribution/${image}/json`, limit);
    return "registry";
  } catch (error) {
    const isRefused = error instanceof EngineError && pullProblem(error) === "unauthorized";
    return isRefused ? "refused" : "nowhere";
  }
}

/** The paths at which an image declares volumes. */
export async function volumePaths(
  engine: EngineApi,
  image: string,
  signal: AbortSignal,
): Promise<string[]> {
  type Image = { readonly Config?: { readonly Volumes?: object | null } };
  const { Config } = await engineGet<Image>(engine, `/images/${image}/json`, signal);
  return Object.keys(Config?.Volumes ?? {});
}
